package signed

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/miekg/dns"

	"leeward/internal/util"
	"leeward/zones/delegation/survey"
)

// parentTime limits how long the command tries to ask the parent zone.
const parentTime = 10 * time.Second

// Limits for asking about many zones.
const (
	MaxAsked       = 32           // zones at the same time
	maxParentFails = 2 * MaxAsked // failures in a row, after which a parent zone is not asked again
)

// Parents asks parent zones for DS records. Several goroutines may use it.
type Parents struct {
	survey *survey.Survey
	failed util.Breaker[string] // by the name above the zone
}

// NewParents returns Parents that use the servers and resolvers of s.
func NewParents(s *survey.Survey) *Parents { return &Parents{survey: s} }

// ask returns the DS records of a zone. It gives up a parent that keeps failing, because waiting for it again for each
// of its zones could take hours.
func (p *Parents) ask(ctx context.Context, zone string, limit time.Duration) (records []*dns.DS, err error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	s := *p.survey
	s.Zone = zone

	_, above, _ := strings.Cut(zone, ".")
	err = p.failed.Try(above, maxParentFails, func() (err error) {
		records, err = s.DS(ctx)
		return err
	})
	return records, err
}

// askTTL returns the DS records of a zone, and their TTL.
func (p *Parents) askTTL(ctx context.Context, zone string, limit time.Duration) (records []*dns.DS, ttl uint32, err error) {
	if records, err = p.ask(ctx, zone, limit); err != nil {
		return nil, 0, fmt.Errorf("cannot ask the parent zone for its DS: %w", err)
	}
	for _, ds := range records {
		ttl = max(ttl, ds.Hdr.Ttl)
	}
	return records, ttl, nil
}
