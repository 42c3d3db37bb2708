package config

import (
	"encoding/base64"
	"path/filepath"
	"strings"
	"testing"
)

// The rows have the formats of the table above keysInFile. S stands for the secret, O for that of another key.
func TestKeyFiles(t *testing.T) {
	const secret, other = "//8AAQIDBAUGBwgJCgsMDQ//EBE=", "b3RoZXIgb3RoZXIgb3RoZXIh"
	const private = "Private-key-format: v1.3\nAlgorithm: 164 (HMAC_SHA384)\nKey: <S>\nBits: AAA=\n"
	for _, row := range []struct{ file, text, algorithm, want string }{
		{"k", "<S>\n", "", "hmac-sha256"},
		{"k", secret[:12] + "\r\n" + secret[12:] + "\r\n", "hmac-sha512", "hmac-sha512"},
		{"k", "key \"xfr.example\" {\n\talgorithm hmac-sha512;\n\tsecret \"<S>\";\n};\n", "", "hmac-sha512"},
		{"k", `key XFR.Example.{secret <S>;algorithm "HMAC-SHA384";};`, "hmac-sha384", "hmac-sha384"},
		{"k", "# key a { secret \"<O>\"; };\n/* key xfr.example {\n secret \"<O>\"; }; */ // it's a secret \"<O>\"\n" +
			`key old { algorithm hmac-md5; secret "<O>"; }; key xfr.example { algorithm hmac-sha256; secret "<S>"; };` +
			"\nserver 192.0.2.1 { keys { xfr.example; }; };", "", "hmac-sha256"},
		{"k", "# hmac-sha512:xfr.example:<S>\nkey:\n  - id: xfr.example\n    algorithm: hmac-sha512\n    secret: <S>\n" +
			"  - secret: <O>\n    id: old\nacl:\n  - id: xfr.example\n    key: xfr.example\n", "", "hmac-sha512"},
		{"k", "key:\n\tname: \"xfr.example.\"\n\talgorithm: sha384\n\tsecret: \"<S>\"\nzone:\n\tname: z\n", "", "hmac-sha384"},
		{"k", "hmac-sha512:xfr.example:<S>\n", "", "hmac-sha512"},
		{"k", "xfr.example:<S>\n", "", "hmac-sha256"},
		{"Kxfr.example.+164+01234.private", private, "", "hmac-sha384"},
		{"renamed", private, "", "hmac-sha384"},
		{"k", "xfr.example. IN KEY 512 3 165 " + secret[:24] + " " + secret[24:] + "\n", "", "hmac-sha512"},

		{"k", "<S>", "hmac-sha1", "hmac-sha1 is weak: use it only"},
		{"k", `key xfr.example { algorithm HMAC-MD5.SIG-ALG.REG.INT; secret "<S>"; };`, "hmac-md5", "hmac-md5 is weak: use it only"},
		{"k", `key xfr.example { algorithm hmac-md5; secret "<S>"; };`, "", "or set algorithm: hmac-md5"},
		{"k", `key xfr.example { algorithm hmac-sha512; secret "<S>"; };`, "hmac-sha256", "for hmac-sha512, but algorithm is hmac-sha256"},
		{"k", `key xfr.example { algorithm hmac-sha256-128; secret "<S>"; };`, "", `unknown TSIG algorithm "hmac-sha256-128"`},
		{"k", `key old { secret "<S>"; };`, "", "it has no key xfr.example, only old"},
		{"k", "<O>:xfr.example", "", "it has no key xfr.example, only another"},
		{"Kold.+164+01234.private", private, "", "it has no key xfr.example, only old."},
		{"k", `key xfr.example { secret "<S>"; }; key xfr.example { secret "<O>"; };`, "", "it has 2 keys"},
		{"k", `key xfr.example { algorithm hmac-sha256; };`, "", "has no secret"},
		{"k", `key xfr.example { secret "c2hvcnQ="; };`, "", "needs at least 16"},
		{"k", "Private-key-format: v1.3\nAlgorithm: 13 (ECDSAP256SHA256)\nPrivateKey: <S>\n", "", "not for TSIG"},
		{"k", "", "", "needs at least 16"},
		{"k", "some words", "", "not base64"},
	} {
		dir := write(t, map[string]string{row.file: strings.NewReplacer("<S>", secret, "<O>", other).Replace(row.text)})
		entry := "name: xfr.example, secret_file: " + filepath.Join(dir, row.file)
		if row.algorithm != "" {
			entry += ", algorithm: " + row.algorithm
		}

		c, _, err := load(t, "leeward.yaml", "zones: {directory: ., keys: [{"+entry+"}]}", nil)
		if err != nil {
			if text := err.Error(); !strings.Contains(row.want, " ") || !strings.Contains(text, row.want) || strings.Contains(text, secret) {
				t.Errorf("%s: %v, want %s", row.text, err, row.want)
			}
			continue
		}

		key, warnings := c.Zones.Keys[0], strings.Join(c.Warnings, "\n")
		algorithm, _, weak := strings.Cut(row.want, " is weak")
		if key.Algorithm != algorithm || base64.StdEncoding.EncodeToString(key.Secret) != secret || strings.Contains(warnings, "is weak") != weak {
			t.Errorf("%s: %s, %x, warnings %q, want %s", row.text, key.Algorithm, []byte(key.Secret), warnings, row.want)
		}
	}
}
