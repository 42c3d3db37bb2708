// Server cookies (RFC 7873), in the format of RFC 9018. dnsserver/view_cookies.go does the same.

#define COOKIE_VERSION 1
#define COOKIE_RENEWED (30 * 60) // from this age in seconds on, the sockets answer with a new cookie
#define COOKIE_AHEAD (5 * 60)    // how far the clock of the server that made the cookie may be ahead

#define rotate(x, n) ((x) << (n) | (x) >> (64 - (n)))

// sip is the state of SipHash-2-4.
struct sip {
	__u64 a, b, c, d;
};

static __always_inline void sip_round(struct sip *s)
{
	s->a += s->b;
	s->c += s->d;
	s->b = rotate(s->b, 13) ^ s->a;
	s->d = rotate(s->d, 16) ^ s->c;
	s->a = rotate(s->a, 32);
	s->c += s->b;
	s->a += s->d;
	s->b = rotate(s->b, 17) ^ s->c;
	s->d = rotate(s->d, 21) ^ s->a;
	s->c = rotate(s->c, 32);
}

static __always_inline void sip_absorb(struct sip *s, __u64 word)
{
	s->d ^= word;
	sip_round(s);
	sip_round(s);
	s->a ^= word;
}

// hash_cookie returns the hash of the first 16 octets of a cookie and the client's address.
static __always_inline __u64 hash_cookie(const __u64 *secret, const __u64 *cookie, struct address *client)
{
	struct sip s = {secret[0] ^ 0x736f6d6570736575, secret[1] ^ 0x646f72616e646f6d,
			secret[0] ^ 0x6c7967656e657261, secret[1] ^ 0x7465646279746573};
	sip_absorb(&s, cookie[0]);
	sip_absorb(&s, cookie[1]);
	__u64 high = bpf_cpu_to_be64(client->high), last = 20ULL << 56 | high;
	if (client->ipv6) {
		sip_absorb(&s, high);
		sip_absorb(&s, bpf_cpu_to_be64(client->low));
		last = 32ULL << 56;
	}
	sip_absorb(&s, last);
	s.c ^= 0xff;
	sip_round(&s);
	sip_round(&s);
	sip_round(&s);
	sip_round(&s);
	return s.a ^ s.b ^ s.c ^ s.d;
}
