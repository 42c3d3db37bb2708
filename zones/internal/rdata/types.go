package rdata

import (
	"strconv"
	"strings"
)

// types has a line for each type with a name (https://www.iana.org/assignments/dns-parameters). A type without fields
// is always written as an unknown type.
var types = []struct {
	code   uint16
	name   string
	fields []field
}{
	{1, "A", []field{{"address", ip4}}},
	{2, "NS", host},
	{3, "MD", host},
	{4, "MF", host},
	{5, "CNAME", host},
	{6, "SOA", []field{{"primary", oldName}, {"mailbox", oldName}, {"serial", u32},
		{"refresh", seconds{u32}}, {"retry", seconds{u32}}, {"expire", seconds{u32}}, {"minimum", seconds{u32}}}},
	{7, "MB", host},
	{8, "MG", host},
	{9, "MR", host},
	{10, "NULL", nil},
	{11, "WKS", []field{{"address", ip4}, {"protocol", namedNumber{u8, protocols}}, {"services", services{}}}},
	{12, "PTR", host},
	{13, "HINFO", []field{{"cpu", charString{}}, {"system", hinfoSystem{}}}},
	{14, "MINFO", []field{{"responsible mailbox", oldName}, {"mailbox for errors", oldName}}},
	{15, "MX", []field{{"preference", u16}, {"exchange", oldName}}},
	{16, "TXT", text},
	{17, "RP", []field{{"mailbox", oldName}, {"name of a text", oldName}}},
	{18, "AFSDB", []field{{"subtype", u16}, {"host", oldName}}},
	{19, "X25", []field{{"address", charString{}}}},
	{20, "ISDN", []field{{"address", charString{}}, {"subaddress", optional{charString{}}}}},
	{21, "RT", []field{{"preference", u16}, {"host", oldName}}},
	{22, "NSAP", []field{{"address", nsapAddress{}}}},
	{23, "NSAP-PTR", []field{{"name", newName}}},
	{24, "SIG", signature},
	{25, "KEY", key},
	{26, "PX", []field{{"preference", u16}, {"RFC 822 name", oldName}, {"X.400 name", oldName}}},
	{27, "GPOS", []field{{"longitude", charString{}}, {"latitude", charString{}}, {"altitude", charString{}}}},
	{28, "AAAA", []field{{"address", ip6}}},
	{29, "LOC", []field{{"location", location{}}}},
	{30, "NXT", []field{{"next name", oldName}, {"types", oldTypeList{}}}},
	{31, "EID", []field{{"endpoint", octets{hexadecimal}}}},
	{32, "NIMLOC", []field{{"locator", octets{hexadecimal}}}},
	{33, "SRV", []field{{"priority", u16}, {"weight", u16}, {"port", u16}, {"target", oldName}}},
	{34, "ATMA", []field{{"address", atmAddress{}}}},
	{35, "NAPTR", []field{
		{"order", u16}, {"preference", u16}, {"flags", charString{}}, {"services", charString{}},
		{"regexp", charString{}}, {"replacement", oldName},
	}},
	{36, "KX", []field{{"preference", u16}, {"exchanger", oldName}}},
	{37, "CERT", []field{
		{"type", namedNumber{u16, certificates}}, {"key tag", u16}, {"algorithm", algorithm},
		{"certificate", octets{base64s}},
	}},
	{38, "A6", []field{{"prefix length", u8}, {"address", a6Suffix{}}, {"prefix name", a6Prefix{oldName}}}},
	{39, "DNAME", host},
	{40, "SINK", []field{{"meaning", u8}, {"coding", u8}, {"subcoding", u8}, {"data", optional{octets{base64s}}}}},
	{41, "OPT", nil},
	{42, "APL", []field{{"prefixes", prefixes{}}}},
	{43, "DS", signer},
	{44, "SSHFP", []field{{"algorithm", u8}, {"type", u8}, {"fingerprint", octets{hexadecimal}}}},
	{45, "IPSECKEY", []field{
		{"precedence", u8}, {"gateway type", u8}, {"algorithm", u8}, {"gateway", gateway(0xFF)},
		{"public key", optional{octets{base64s}}},
	}},
	{46, "RRSIG", signature},
	{47, "NSEC", []field{{"next name", newName}, {"types", typeList{}}}},
	{48, "DNSKEY", key},
	{49, "DHCID", []field{{"identifier", octets{base64s}}}},
	{50, "NSEC3", []field{
		{"hash", u8}, {"flags", u8}, {"iterations", u16}, {"salt", sizedOctets{hexadecimal}},
		{"next hash", sizedOctets{base32s}}, {"types", typeList{}},
	}},
	{51, "NSEC3PARAM", []field{{"hash", u8}, {"flags", u8}, {"iterations", u16}, {"salt", sizedOctets{hexadecimal}}}},
	{52, "TLSA", association},
	{53, "SMIMEA", association},
	{55, "HIP", []field{{"identity", hostIdentity{}}, {"rendezvous servers", names{}}}},
	{56, "NINFO", text},
	{57, "RKEY", key},
	{58, "TALINK", []field{{"previous name", newName}, {"next name", newName}}},
	{59, "CDS", signer},
	{60, "CDNSKEY", key},
	{61, "OPENPGPKEY", []field{{"key", octets{base64s}}}},
	{62, "CSYNC", []field{{"serial", u32}, {"flags", u16}, {"types", typeList{}}}},
	{63, "ZONEMD", []field{{"serial", u32}, {"scheme", u8}, {"hash", u8}, {"digest", octets{hexadecimal}}}},
	{64, "SVCB", service},
	{65, "HTTPS", service},
	{66, "DSYNC", []field{
		{"type", typeCode{u16}}, {"scheme", namedNumber{u8, schemes}}, {"port", u16}, {"target", newName},
	}},
	{67, "HHIT", []field{{"data", octets{base64s}}}},
	{68, "BRID", []field{{"data", octets{base64s}}}},
	{99, "SPF", text},
	{100, "UINFO", []field{{"information", charString{}}}},
	{101, "UID", []field{{"number", u32}}},
	{102, "GID", []field{{"number", u32}}},
	{103, "UNSPEC", nil},
	{104, "NID", []field{{"preference", u16}, {"identifier", hexGroups{4, 2, ":"}}}},
	{105, "L32", []field{{"preference", u16}, {"locator", ip4}}},
	{106, "L64", []field{{"preference", u16}, {"locator", hexGroups{4, 2, ":"}}}},
	{107, "LP", []field{{"preference", u16}, {"name", newName}}},
	{108, "EUI48", []field{{"address", hexGroups{6, 1, "-"}}}},
	{109, "EUI64", []field{{"address", hexGroups{8, 1, "-"}}}},
	{128, "NXNAME", nil},
	{249, "TKEY", nil},
	{250, "TSIG", nil},
	{251, "IXFR", nil},
	{252, "AXFR", nil},
	{253, "MAILB", nil},
	{254, "MAILA", nil},
	{255, "ANY", nil},
	{256, "URI", []field{{"priority", u16}, {"weight", u16}, {"target", longString{}}}},
	{257, "CAA", []field{{"flags", u8}, {"tag", tag{}}, {"value", longString{}}}},
	{258, "AVC", text},
	{259, "DOA", []field{
		{"enterprise", u32}, {"type", u32}, {"location", u8}, {"media type", charString{}},
		{"data", dashOctets{octets{base64s}}},
	}},
	{260, "AMTRELAY", []field{{"precedence", u8}, {"relay type", relayType{u8}}, {"relay", gateway(0x7F)}}},
	{261, "RESINFO", text},
	{262, "WALLET", text},
	{263, "CLA", text},
	{264, "IPN", []field{{"number", u64}}},
	{32768, "TA", signer},
	{32769, "DLV", signer},
	{65401, "ALIAS", []field{{"name", newName}}}, // as in PowerDNS; the number is from the range for private use
}

// Fields of several types.
var (
	host        = []field{{"name", oldName}}
	text        = []field{{"text", charStrings{}}}
	key         = []field{keyFlag, keyProtocol, {"algorithm", algorithm}, {"public key", octets{base64s}}}
	keyFlag     = field{"flags", namedNumber{u16, keyFlags}}
	keyProtocol = field{"protocol", namedNumber{u8, keyProtocols}}
	signer      = []field{{"key tag", u16}, {"algorithm", algorithm}, {"digest type", namedNumber{u8, digests}},
		{"digest", octets{hexadecimal}}}
	association = []field{{"usage", u8}, {"selector", u8}, {"matching type", u8}, {"data", octets{hexadecimal}}}
	service     = []field{{"priority", u16}, {"target", newName}, {"parameters", parameters{}}}
	signature   = []field{{"type covered", typeCode{u16}}, {"algorithm", algorithm}, {"labels", u8},
		{"original TTL", u32}, {"expiration", date{u32}},
		{"inception", date{u32}}, {"key tag", u16}, {"signer", oldName}, {"signature", octets{base64s}}}
)

const (
	u8, u16, u32, u64 = number(1), number(2), number(4), number(8)
	ip4, ip6          = address(4), address(16)
)

// Names for numbers. The parser accepts them, but the output has the numbers, because every parser knows them.
var (
	algorithm = namedNumber{u8, map[string]uint64{ // https://www.iana.org/assignments/dns-sec-alg-numbers
		"RSAMD5": 1, "DH": 2, "DSA": 3, "ECC": 4, "RSASHA1": 5, "DSA-NSEC3-SHA1": 6, "NSEC3DSA": 6,
		"RSASHA1-NSEC3-SHA1": 7, "NSEC3RSASHA1": 7, "RSASHA256": 8, "RSASHA512": 10, "ECC-GOST": 12, "ECCGOST": 12,
		"ECDSAP256SHA256": 13, "ECDSAP384SHA384": 14, "ED25519": 15, "ED448": 16, "SM2SM3": 17, "ECC-GOST12": 23,
		"INDIRECT": 252, "PRIVATEDNS": 253, "PRIVATEOID": 254}}
	digests = map[string]uint64{"SHA-1": 1, "SHA1": 1, "SHA-256": 2, "SHA256": 2, "GOST": 3, "SHA-384": 4,
		"SHA384": 4}
	certificates = map[string]uint64{"PKIX": 1, "SPKI": 2, "PGP": 3, "IPKIX": 4, "IPIX": 4, "ISPKI": 5, "IPGP": 6,
		"ACPKIX": 7, "IACPKIX": 8, "URI": 253, "OID": 254}
	protocols    = map[string]uint64{"ICMP": 1, "TCP": 6, "UDP": 17}
	schemes      = map[string]uint64{"NOTIFY": 1}
	keyProtocols = map[string]uint64{"NONE": 0, "TLS": 1, "EMAIL": 2, "DNSSEC": 3, "IPSEC": 4, "ALL": 255}
	keyFlags     = map[string]uint64{ // RFC 2535 section 7.1, and those of RFC 4034 section 2.1.1
		"NOCONF": 0x4000, "NOAUTH": 0x8000, "NOKEY": 0xC000, "FLAG2": 0x2000, "EXTEND": 0x1000, "FLAG4": 0x800,
		"FLAG5": 0x400, "USER": 0, "ZONE": 0x100, "HOST": 0x200, "NTYP3": 0x300, "FLAG8": 0x80, "FLAG9": 0x40,
		"FLAG10": 0x20, "FLAG11": 0x10, "SIG0": 0, "SIG1": 1, "SIG2": 2, "SIG3": 3, "SIG4": 4, "SIG5": 5, "SIG6": 6,
		"SIG7": 7, "SIG8": 8, "SIG9": 9, "SIG10": 10, "SIG11": 11, "SIG12": 12, "SIG13": 13, "SIG14": 14, "SIG15": 15,
		"KSK": 1, "SEP": 1}
)

// common contains the types that BIND, Knot and NSD all know by name. In files for other programs, all other types are
// written as numbers.
var common = func() map[uint16]bool {
	known := map[uint16]bool{}
	for name := range strings.FieldsSeq(`A NS CNAME SOA PTR HINFO MINFO MX TXT RP AFSDB RT KEY AAAA LOC SRV NAPTR KX
		CERT DNAME APL DS SSHFP IPSECKEY RRSIG NSEC DNSKEY DHCID NSEC3 NSEC3PARAM TLSA SMIMEA CDS CDNSKEY OPENPGPKEY
		CSYNC ZONEMD SVCB HTTPS SPF NID L32 L64 LP EUI48 EUI64 URI CAA`) {
		known[types[byName[name]].code] = true
	}
	return known
}()

// IsCommon reports whether BIND, Knot and NSD all know the type by its name.
func IsCommon(typ uint16) bool { return common[typ] }

// IsMeta reports whether a type is reserved or occurs only in messages, such as OPT (41), and so never in a zone
// (RFC 6895 section 3.1).
func IsMeta(typ uint16) bool { return typ == 0 || typ == 41 || typ >= 128 && typ <= 255 }

// byName maps the name of each type to its index in the table. byCode maps the number of a type to the index plus 1, or
// to 0 for an unknown type. It is an array, because every record uses it.
var byCode, byName = func() (*[1 << 16]uint8, map[string]int) {
	codes, names := new([1 << 16]uint8), map[string]int{}
	for i, t := range types {
		codes[t.code], names[t.name] = uint8(i+1), i
	}
	return codes, names
}()

// fieldsOf returns the fields of a type, or nil if it has none.
func fieldsOf(typ uint16) []field {
	if next := byCode[typ]; next > 0 {
		return types[next-1].fields
	}
	return nil
}

// Type returns the number of a type, given its name or TYPE123, in upper or lower case.
func Type(name string) (uint16, bool) {
	name = strings.ToUpper(name)
	if at, known := byName[name]; known {
		return types[at].code, true
	}

	digits, ok := strings.CutPrefix(name, "TYPE")
	typ, err := strconv.ParseUint(digits, 10, 16)
	return uint16(typ), ok && err == nil
}

// TypeNames returns the names of all types but the excluded ones, sorted by number.
func TypeNames(excluded func(typ uint16) bool) (names []string) {
	for _, t := range types {
		if !excluded(t.code) {
			names = append(names, t.name)
		}
	}
	return names
}

// Name returns the name of a type, or TYPE123 if it has none.
func Name(typ uint16) string {
	if next := byCode[typ]; next > 0 {
		return types[next-1].name
	}
	return "TYPE" + strconv.Itoa(int(typ))
}
