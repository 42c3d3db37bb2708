package config

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"leeward/cluster"
	"leeward/internal/util"
	"leeward/zones/textfile"
)

// makeKey tells how to create a key.
const makeKey = "make a key with: leeward keys new > FILE"

// Secret is a gossip key, a TSIG key or the secret of a webhook. It is never printed.
type Secret []byte

// Format writes whether there is a secret, but never the secret itself.
func (k Secret) Format(f fmt.State, _ rune) {
	if k == nil {
		io.WriteString(f, "none")
		return
	}
	io.WriteString(f, "(hidden)")
}

// cluster reads the gossip keys. Without a key, gossip is not encrypted, and anybody who can reach it can pretend to be a node.
//
//	listen    key_file  result
//	loopback  absent    no key
//	other     absent    error
//	any       set       the key in the file, and the next key if there is one
func (k checker) cluster() {
	c := k.c.Cluster
	if c == nil || !k.clean("cluster.listen", "cluster.key_file") {
		return
	}
	if c.KeyFile == "" {
		if !c.Listen.Addr().IsLoopback() {
			k.badKey("cluster.key_file", "required unless cluster.listen is a loopback address (%s)", makeKey)
		}
		return
	}
	key, open, err := readKey(c.KeyFile)
	if err != nil {
		k.badFile("cluster.key_file", "gossip is off", "%s: %s", c.KeyFile, util.WithoutPath(err))
		return
	}
	c.Key = key
	if open != 0 {
		k.warnKey("cluster.key_file", "all users can read or write %s (mode %04o): chmod o= %s", c.KeyFile, open, c.KeyFile)
	}
	next := NextKeyFile(c.KeyFile)
	c.NextKey, _, err = readKey(next)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		k.badFile("cluster.key_file", "it is ignored", "next key %s: %s", next, util.WithoutPath(err))
	}
}

// NextKeyFile returns the file of the next gossip key, during a rotation.
func NextKeyFile(file string) string { return file + ".next" }

// HasKey reports whether a gossip key is the configured one, or the next one.
func (c *Cluster) HasKey(key cluster.Fingerprint) bool {
	return key != cluster.Fingerprint{} && (key == cluster.FingerprintOf(c.Key) || key == cluster.FingerprintOf(c.NextKey))
}

// LostKey reports whether the key files no longer have the gossip key in use. They may be readable only at the start.
func (c *Cluster) LostKey(inUse cluster.Fingerprint) bool {
	if c == nil || inUse == (cluster.Fingerprint{}) {
		return false
	}
	next, _, _ := readKey(NextKeyFile(c.KeyFile)) // first, because the end of a rotation renames it
	key, _, err := readKey(c.KeyFile)
	return !errors.Is(err, fs.ErrPermission) && !(&Cluster{Key: key, NextKey: next}).HasKey(inUse)
}

// readKey reads a gossip key. If all users can read or write the file, it also returns the file's mode, otherwise 0.
func readKey(file string) (key Secret, open os.FileMode, err error) {
	text, open, err := readPrivate(file)
	if err != nil {
		return nil, 0, err
	}
	if key, err = cluster.ParseKey(string(text)); err != nil {
		return nil, 0, err
	}
	return key, open, nil
}

// readPrivate reads a file with a secret. If all users can read or write the file, it also returns the file's mode, otherwise 0.
func readPrivate(file string) (text []byte, open os.FileMode, err error) {
	info, err := os.Stat(file)
	if err != nil {
		return nil, 0, err
	}
	if !info.Mode().IsRegular() {
		return nil, 0, fmt.Errorf("not a regular file")
	}
	if info.Size() > 4096 {
		return nil, 0, fmt.Errorf("too large for a key (%s)", makeKey)
	}
	if text, err = os.ReadFile(file); err != nil {
		return nil, 0, err
	}
	if info.Mode().Perm()&0o006 != 0 {
		open = info.Mode().Perm()
	}
	return []byte(textfile.Text(text)), open, nil
}
