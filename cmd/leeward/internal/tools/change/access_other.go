//go:build !linux

package change

import "os"

// Access control lists are kept only on Linux.

func aclOf(string) []byte { return nil }

func setACL(*os.File, []byte) error { return nil }
