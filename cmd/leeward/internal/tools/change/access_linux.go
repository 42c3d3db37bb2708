package change

import "golang.org/x/sys/unix"

const aclAttribute = "system.posix_acl_access"

func aclOf(path string) []byte {
	acl := make([]byte, 64<<10) // the most that an attribute can have
	size, err := unix.Getxattr(path, aclAttribute, acl)
	if err != nil { // the file has none, or its file system knows none
		return nil
	}
	return append([]byte(nil), acl[:size]...)
}

func setACL(path string, acl []byte) error {
	if acl == nil {
		return nil
	}
	return unix.Setxattr(path, aclAttribute, acl, 0)
}
