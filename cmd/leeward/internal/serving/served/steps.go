package served

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"leeward/cmd/leeward/internal/config/derive"
	"leeward/cmd/leeward/internal/edits/rollout"
	"leeward/cmd/leeward/internal/serving/dnssec"
	"leeward/cmd/leeward/internal/serving/follow"
	"leeward/internal/util"
	"leeward/steering"
	"leeward/zones"
	"leeward/zones/transfer"
	"leeward/zones/update"
)

// collect combines the zones of all sources. If several have the same zone, the first of these counts:
//
//	zone files
//	primaries, or followed nodes
//	catalogs made here
func (c *Chain) collect(z Zones) Zones {
	in, now := c.Settings(), time.Now()
	cfg, edits := in.Config, c.Gate.Rules(in.Policy())
	z.moves = c.Records.State()
	shared := &follow.Zones{Homes: c.homeNodes(z.moves)}
	shared.Files, z.lastResort = c.splitFiles(shared.Homes)

	var all []*zones.Zone
	before := z.catalog
	if z.catalog = nil; cfg.Zones.Catalog != "" {
		var listed []transfer.Listed
		z.inCatalog = make(map[zones.Name]bool, len(shared.Files))
		for _, zone := range c.inFiles() {
			if z.moves.Home(zone.Origin()).Deleted.IsZero() {
				listed, z.inCatalog[zone.Origin()] = append(listed, transfer.Listed{Origin: zone.Origin()}), true
			}
		}
		records, batches := c.Records.Numbered()
		for origin := range records.Zones() {
			if records.Head(origin) != nil && origin != derive.Name(cfg.Zones.Catalog) {
				listed = append(listed, transfer.Listed{Origin: origin})
			}
		}
		listed = util.Filter(listed, func(l transfer.Listed) bool { return c.Private().Public(l.Origin) })
		z.catalog = c.makeCatalog(derive.Name(cfg.Zones.Catalog), listed, before, catalogSerial(now, batches))
		z.listed, all = records, append(all, z.catalog)
	}
	if c.Clustered {
		listed := append(follow.Entries(edits.Listed(shared.Files), false),
			follow.Entries(edits.Listed(c.fromPrimaries(cfg, shared.Files)), true)...)
		p := c.privacy.Load()
		for i, l := range listed {
			listed[i].Private = p.marks.private(l.Origin) || p.waiting[l.Origin]
		}
		if c.disk != "" {
			listed = append(listed, transfer.Listed{Origin: follow.ListName(cfg.Node.Name), Version: c.disk})
		}
		serial := follow.ListSerial(shared.Files, z.Shared.List, now)
		shared.List = c.makeCatalog(follow.ListName(cfg.Node.Name), listed, z.Shared.List, serial)
		all = append(all, shared.List)
	}

	shared.Set = zones.NewSet(slices.Concat(all, c.Secondaries.Zones(), shared.Files)...)
	z.Shared, z.Selection = shared, &rollout.Selection{Newest: shared.Set.With(z.lastResort...), Rules: edits}
	return z
}

// makeCatalog rebuilds a catalog zone if its members have changed. After an error it keeps the old one.
func (c *Chain) makeCatalog(origin zones.Name, listed []transfer.Listed, before *zones.Zone, serial uint32) *zones.Zone {
	z, err := transfer.Catalog(origin, listed, before, serial, time.Now())
	if err == nil {
		return z
	}
	c.Logger.Error("cannot update a catalog zone: the old version stays", "error", err)
	if before == nil {
		return zones.Unready(origin, "the catalog cannot be made").WithHidden(true)
	}
	return before
}

// catalogSerial returns the serial for a new version of the catalog. Many zones can be created in a second, and the serial
// must not fall at the next start, so the batches count too. If each counted 1, a node that is a batch and a second
// behind would use the serial of another node for other members, and an IXFR from there would miss a zone for good.
func catalogSerial(now time.Time, batches uint64) uint32 {
	const step = 17 // as for other zones
	return uint32(now.Unix()) + step*uint32(batches)
}

// choose goes back to an earlier version of each zone whose last edit waits, or was withdrawn.
func (c *Chain) choose(z Zones) Zones {
	z.Selection = c.versions.Choose(z.Newest, c.Settings().Network, z.Rules)
	for _, file := range z.lastResort { // the new home must not adopt it, see Learn
		z.Offered = z.Offered.With(zones.Unready(file.Origin(), "the zone has moved"))
	}
	z.inFile, z.toSign = c.zonesInFiles(z), c.filesToSign(z.Pending)
	z.LogChanges(c.Current().Selection, c.Logger)
	return z
}

// addRecords adds the dynamic records, which may bring policies with checks of their own.
func (c *Chain) addRecords(z Zones) Zones {
	z.Bases, z.WithRecords, z.records = z.Chosen, z.Chosen, &update.State{}
	if c.Records != nil {
		z.Bases, z.WithRecords, z.records = c.Records.AddTo(z.Chosen, c.Settings().Network, time.Now())
		z = c.holdMoved(c.listFileless(z))
	}

	before, network := c.Current(), c.Settings().Network
	changed := z.WithRecords.Changed(before.WithRecords)
	var otherTokens bool
	z.tokens, otherTokens = z.tokens.with(c.Settings().Config, z.records)
	if z.Selection != before.Selection || otherTokens || !z.records.SameHomes(before.records) {
		// Any zone may have another source or owner now.
		changed = slices.AppendSeq(changed, maps.Keys(c.demands.of))
	} else {
		changed = slices.DeleteFunc(changed, func(origin zones.Name) bool {
			zone := z.WithRecords.Zone(origin)
			return zone != nil && zone.SameServices(before.WithRecords.Zone(origin))
		})
	}

	// The same slice tells the probes and the verdicts that they need not look at each service again.
	if c.demands.update(&z, changed, network) || network != z.guardedBy {
		var services []steering.Service
		services, z.unchecked = c.demands.guard(network)
		z.Services, z.OverLimit = steering.Services(services)
		z.Owners, z.Trusted = c.demands.owners(network)
		z.guardedBy = network
	}
	if err := c.demands.barred.save(c.State); err != nil {
		c.Logger.Error("cannot save which checks customers must not use", "error", err)
	}
	return z
}

// listFileless updates the catalog after zones without a file were created or deleted.
func (c *Chain) listFileless(z Zones) Zones {
	if z.catalog == nil {
		return z
	}
	name, isMember := z.catalog.Origin(), map[zones.Name]bool{}
	records, batches := c.Records.Numbered()
	for _, origin := range records.Changed(z.listed) {
		if has := records.Head(origin) != nil; has != (z.listed.Head(origin) != nil) && !z.inCatalog[origin] && origin != name {
			isMember[origin] = has && c.Private().Public(origin)
		}
	}

	if len(isMember) > 0 {
		now := time.Now()
		next, err := transfer.ChangeCatalog(z.catalog, isMember, catalogSerial(now, batches), now)
		if err != nil {
			c.Logger.Error("cannot update a catalog zone: the old version stays", "error", err)
			return z
		}
		z.catalog = next
	}

	shown := z.catalog
	if c.Records.MayLackZones() { // secondaries would drop them (RFC 9432)
		shown = zones.Unready(name, "the node does not know yet which zones there are").WithHidden(true)
	}
	if z.Newest.Zone(name) != shown && !z.inCatalog[name] {
		z.WithRecords = z.WithRecords.With(shown)
	}
	z.listed = records
	return z
}

// sign signs the zones as configured. A large zone may keep its previous version for a moment, and then its updates wait.
func (c *Chain) sign(z Zones) Zones {
	z.Signed = c.Signer.Sign(c.signingSource(z.Raised, z))
	if c.Records != nil {
		c.Records.Postpone(c.Signer.Pending())
	}
	return z
}

// ToSign returns the zones in service, before they are signed. Any goroutine may call it.
func (c *Chain) ToSign() dnssec.Source {
	z := c.Current()
	return c.signingSource(z.WithRecords, *z)
}

// signingSource returns a set for the signer, with what the steps so far know of its zones.
func (c *Chain) signingSource(set *zones.Set, z Zones) dnssec.Source {
	in, chosen, records := c.Settings(), z.Chosen, cmp.Or(z.records, &update.State{})
	switched := func(origin zones.Name) (on, has bool) {
		head := records.Head(origin)
		if z.held[origin] { // it is on its way to a file
			return true, true
		}
		has = head != nil && records.File(chosen, origin) == nil
		return has && head.Signed, has
	}
	return dnssec.Source{Set: set, Files: z.toSign, Switch: switched, Network: in.Network, Transferred: derive.Transferred(in.Config)}
}

// filesToSign returns the zones that have a file. Zones of followed nodes count, and so do removed zones that are still
// served, if they were signed.
func (c *Chain) filesToSign(pending []rollout.Pending) []*zones.Zone {
	in, files := c.Settings(), c.Store.Set().All()
	lists := follow.ListNames(in.Config.Zones.Follow...)
	for _, z := range c.Secondaries.Zones() {
		if source, _ := c.Secondaries.Source(z.Origin()); slices.Contains(lists, source) {
			files = append(files, z)
		}
	}
	for _, p := range pending {
		if was := c.Current().Signed.Zone(p.Served.Origin()); p.Removed && was != nil && was.Signer() != nil {
			files = append(files, p.Served)
		}
	}
	return files
}

// addChallenges adds the ACME challenges. They come last, because they change no serial, and are not transferred.
func (c *Chain) addChallenges(z Zones) Zones {
	z.Answers = c.Challenges.AddTo(z.Signed)
	return z
}
