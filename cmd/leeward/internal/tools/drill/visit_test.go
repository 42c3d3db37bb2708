package drill

import (
	"crypto/tls"
	"syscall"
	"testing"
)

func TestJudgeVisit(t *testing.T) {
	page, missing, broken := response{status: 200}, response{status: 404}, response{status: 502}
	refused, noRoute := response{err: syscall.ECONNREFUSED}, response{err: syscall.ENETUNREACH}
	badCertificate := response{err: &tls.CertificateVerificationError{Err: syscall.EINVAL}}

	for _, c := range []struct {
		standby, primary response
		required         bool
		want             string
	}{
		{page, refused, false, OK},
		{noRoute, page, true, Warning},
		{missing, missing, true, Failed},
		{badCertificate, badCertificate, false, Warning},
		{refused, refused, false, ""},
		{missing, missing, false, ""},
		{broken, missing, false, Failed},
		{refused, page, false, Failed},
		{badCertificate, page, false, Failed},
	} {
		v := visit{atStandby: c.standby, atPrimary: c.primary, required: c.required}
		if got := v.judge().Level; got != c.want {
			t.Errorf("standby %s, primary %s, required %t: got %q, want %q",
				c.standby, c.primary, c.required, got, c.want)
		}
	}
}
