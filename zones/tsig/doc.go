// Package tsig signs and verifies DNS messages with shared secrets (RFC 8945). A server verifies queries, and signs its
// responses. A client signs queries, and verifies responses, which may have several messages.
//
// Messages are in wire format. Other packages decide what each key permits.
package tsig
