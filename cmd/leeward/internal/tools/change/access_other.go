//go:build !linux

package change

// Access control lists are kept only on Linux.

func aclOf(string) []byte { return nil }

func setACL(string, []byte) error { return nil }
