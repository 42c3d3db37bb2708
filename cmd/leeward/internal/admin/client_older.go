package admin

import (
	"strings"

	"leeward/cmd/leeward/internal/api"
	"leeward/dnsserver"
	"leeward/internal/trouble"
)

// Nodes of older releases say some things only in English. This file turns those texts into the fields of today, so
// that
// no command reads them. The texts here are those that were released, and must not follow a change of wording.

// convertForecast completes the forecast of an older node.
func convertForecast(f *dnsserver.Forecast) {
	plain := strings.NewReplacer("(failing open)", "(down)").Replace
	for _, change := range f.Changes {
		for at, m := range change.Moves {
			if m.FromText == "" {
				change.Moves[at].FromText, change.Moves[at].ToText = plain(m.From), plain(m.To)
			}
		}
	}
}

// convertReload words the result for people. All releases send these words, because programs may depend on them.
func convertReload(r api.ReloadResult) api.ReloadResult {
	plain := strings.NewReplacer(
		"taken up, but for what needs a restart: ", "applied, except what needs a restart: ",
		"taken up", "applied",
	)
	r.ConfigText = plain.Replace(r.Config)
	return r
}

// convertStatus completes the status of an older node.
func convertStatus(s api.Status) api.Status {
	if s.Findings == nil {
		for _, problem := range s.Problems {
			s.Findings = append(s.Findings, api.Finding{Level: api.LevelWarning, Text: problem})
		}
	}

	for at, f := range s.Findings {
		if f.Code == "" {
			s.Findings[at].Code, s.Findings[at].Subject = codeOf(f)
		}
	}
	return s
}

// codeOf returns the code and subject of a finding without them. They stay empty if no command depends on them.
func codeOf(f api.Finding) (kind trouble.Kind, subject string) {
	if strings.Contains(f.Text, " to nobody") {
		return trouble.ZoneHidden, ""
	}
	if kind := codeForTools(f); kind != "" {
		return kind, ""
	}
	return trouble.ParseID(f.Risk)
}

// codeForTools returns the code of a finding that is no risk, if leeward check or join looks for it.
func codeForTools(f api.Finding) trouble.Kind {
	switch {
	case f.Risk != "":
	case strings.Contains(f.Do, "steering.allow_targets"):
		return trouble.AddressRefused
	case strings.Contains(f.Text, "only a redirect"):
		return trouble.Redirect
	}
	return ""
}
