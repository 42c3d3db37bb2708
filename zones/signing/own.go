package signing

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rsa"
	_ "crypto/sha512" // for RSASHA512 and ECDSAP384
	"encoding/base64"
	"errors"
	"fmt"
	"strings"

	"github.com/miekg/dns"
)

// ParseKey parses the two files that BIND's dnssec-keygen writes for a key: K*.key with the DNSKEY record, and
// K*.private. It also returns the name of the zone. Errors do not reveal the private key.
func ParseKey(public, private string) (key *Key, zone string, err error) {
	rr, err := dns.NewRR(strings.TrimSpace(withoutComments(public)))
	if err != nil {
		return nil, "", fmt.Errorf("the .key file has no valid record: %w", err)
	}

	record, is := rr.(*dns.DNSKEY)
	if !is || record.Protocol != keyProtocol {
		return nil, "", errors.New("the .key file has no DNSKEY record")
	}
	if record.Flags&dns.ZONE == 0 {
		return nil, "", fmt.Errorf("the DNSKEY record has the flags %d, but keys of zones have 256 or 257",
			record.Flags)
	}

	secret, err := record.NewPrivateKey(private)
	if err != nil {
		return nil, "", errors.New("the .private file is not a private key of BIND " +
			"(Private-key-format v1.2 or v1.3), or has an algorithm that is not supported")
	}
	if slow, is := secret.(*rsa.PrivateKey); is {
		slow.Precompute()
	}

	signer, is := secret.(crypto.Signer)
	point, err := base64.StdEncoding.DecodeString(record.PublicKey)
	if !is || err != nil {
		return nil, "", errors.New("invalid key")
	}

	header := []byte{byte(record.Flags >> 8), byte(record.Flags), record.Protocol, record.Algorithm}
	key = &Key{
		algorithm: Algorithm(record.Algorithm),
		private:   signer,
		tag:       record.KeyTag(),
		dnskey:    append(header, point...),
	}

	if _, known := hashes[key.algorithm]; !known {
		return nil, "", fmt.Errorf("algorithm %s is not supported: "+
			"use RSASHA256, RSASHA512, ECDSAP256SHA256, ECDSAP384SHA384 or ED25519",
			dns.AlgorithmToString[record.Algorithm])
	}
	if !key.matches() {
		return nil, "", errors.New("the private key does not belong to the DNSKEY record")
	}

	if key.dates, err = parseDates(private); err != nil {
		return nil, "", err
	}
	return key, record.Hdr.Name, nil
}

// withoutComments removes the comments that dnssec-keygen writes before the record.
func withoutComments(text string) string {
	var kept []string
	for line := range strings.Lines(text) {
		if !strings.HasPrefix(strings.TrimSpace(line), ";") {
			kept = append(kept, line)
		}
	}
	return strings.Join(kept, "")
}

// matches reports whether the private key and the public key belong together.
func (k *Key) matches() bool {
	message := []byte("test")
	if hash := hashes[k.algorithm]; hash != 0 {
		h := hash.New()
		h.Write(message)
		message = h.Sum(nil)
	}

	signature, err := k.private.Sign(nil, message, hashes[k.algorithm])
	if err != nil {
		return false
	}

	switch public := k.private.Public().(type) {
	case *ecdsa.PublicKey:
		return ecdsa.VerifyASN1(public, message, signature)
	case *rsa.PublicKey:
		return rsa.VerifyPKCS1v15(public, hashes[k.algorithm], message, signature) == nil
	case ed25519.PublicKey:
		return string(public) == string(k.dnskey[keyHeader:])
	}
	return false
}
