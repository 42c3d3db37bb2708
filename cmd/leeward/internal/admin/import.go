package admin

import (
	"errors"
	"fmt"
	"net/http"
	"time"

	"leeward/cmd/leeward/internal/api"
	"leeward/cmd/leeward/internal/tools/importer/hoster"
	"leeward/zones"
)

// Limits of an import.
const (
	maxImportBody    = 4 << 20 // bytes, like the text of a new zone
	maxImportRecords = 100_000
	maxImportServers = 64
)

// importRoute returns the request that converts the export of a hoster. It reads and changes no zone.
func importRoute() Route {
	return Route{
		Method: "POST", Pattern: "/v1/zones/{zone}/import", Role: RoleEdit, Long: true, Trial: true,
		Summary: "The export of a DNS hoster as the text of a zone, without creating it",
		MaxBody: maxImportBody, Body: api.ImportRequest{}, Reply: api.ImportedZone{}, Handle: ofZone(importZone),
	}
}

func importZone(origin zones.Name, r *http.Request) (any, error) {
	var request api.ImportRequest
	if err := Read(r, &request); err != nil {
		return nil, err
	}
	z, err := hoster.Read([]byte(request.Text),
		hoster.Options{File: "text", Origin: origin, MaxRecords: maxImportRecords})
	if err != nil {
		return nil, err
	}

	servers := request.Nameservers
	if len(servers) == 0 {
		servers = z.KeepServers()
	}
	switch {
	case len(servers) == 0:
		return nil, errors.New("the text has no NS records: name at least one name server")
	case len(servers) > maxImportServers:
		return nil, fmt.Errorf("more than %d name servers", maxImportServers)
	}

	imported := api.ImportedZone{Changes: []string{}, Warnings: []string{}}
	if imported.Zone, err = z.Text(servers, time.Now()); err != nil {
		return nil, err
	}
	for _, c := range z.Changes {
		if c.At.Line > 0 {
			c.Text = fmt.Sprintf("line %d: %s", c.At.Line, c.Text)
		}
		if c.Lost {
			imported.Warnings = append(imported.Warnings, c.Text)
		} else {
			imported.Changes = append(imported.Changes, c.Text)
		}
	}
	return imported, nil
}
