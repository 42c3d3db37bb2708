package drill

import (
	"crypto/tls"
	"syscall"
	"testing"

	"leeward/cmd/leeward/internal/tools/page"
)

func TestJudgeVisit(t *testing.T) {
	served, missing, broken := page.Response{Status: 200}, page.Response{Status: 404}, page.Response{Status: 502}
	refused, noRoute := page.Response{Err: syscall.ECONNREFUSED}, page.Response{Err: syscall.ENETUNREACH}
	badCertificate := page.Response{Err: &tls.CertificateVerificationError{Err: syscall.EINVAL}}

	for _, c := range []struct {
		standby, primary page.Response
		required         bool
		want             string
	}{
		{served, refused, false, OK},
		{noRoute, served, true, Warning},
		{missing, missing, true, Failed},
		{badCertificate, badCertificate, false, Warning},
		{refused, refused, false, ""},
		{missing, missing, false, ""},
		{broken, missing, false, Failed},
		{refused, served, false, Failed},
		{badCertificate, served, false, Failed},
	} {
		v := visit{atStandby: c.standby, atPrimary: c.primary, required: c.required}
		if got := v.judge(&site{}).Level; got != c.want {
			t.Errorf("standby %s, primary %s, required %t: got %q, want %q",
				c.standby, c.primary, c.required, got, c.want)
		}
	}
}

func TestJudgeDefaultPage(t *testing.T) {
	for verdict, want := range map[page.Verdict]string{
		page.StandbyLacksSite: Failed,
		page.StandbyInDoubt:   Warning,
		page.PrimaryInDoubt:   "",
	} {
		v := visit{atStandby: page.Response{Status: 200}, verdict: verdict, quiet: true}
		if got := v.judge(&site{}).Level; got != want {
			t.Errorf("verdict %d: got %q, want %q", verdict, got, want)
		}
	}
}
