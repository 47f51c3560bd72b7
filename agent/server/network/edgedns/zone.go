package edgedns

import (
	"context"
	"strings"

	"cube/agent/server/network/dnszone"
)

// zone is the zone that has an edge name. See dnszone.Editor.
type zone interface {
	// open must succeed before each series of calls to records, add and delete.
	open(ctx context.Context) error
	records(ctx context.Context, name string) ([]dnszone.Record, error)
	add(ctx context.Context, records ...dnszone.Record) error
	delete(ctx context.Context, records ...dnszone.Record) error
	// serves reports whether one of the zone's name servers is known to hand out the record.
	serves(ctx context.Context, r dnszone.Record) bool
}

// providerZone is a zone at the operator's provider.
type providerZone struct {
	provider  dnszone.Provider
	resolvers []string
	name      string // the edge name

	client *dnszone.Client
	found  *dnszone.Zone
}

func (z *providerZone) open(ctx context.Context) (err error) {
	z.client, err = z.provider.Open()
	if err != nil {
		return err
	}
	// If the name doesn't exist yet, asking for it would make the resolver cache that.
	start := z.name
	if start != z.provider.Domain {
		_, start, _ = strings.Cut(start, ".")
	}
	found, err := dnszone.Find(ctx, z.resolvers, start)
	// If the lookup fails, use the zone that was found earlier. The resolver may have died together with an edge.
	if err == nil {
		z.found = found
	} else if z.found == nil {
		return err
	}
	return nil
}

func (z *providerZone) records(ctx context.Context, name string) ([]dnszone.Record, error) {
	return z.client.Records(ctx, z.found.Name, name)
}

func (z *providerZone) add(ctx context.Context, records ...dnszone.Record) error {
	return z.client.Add(ctx, z.found.Name, records...)
}

func (z *providerZone) delete(ctx context.Context, records ...dnszone.Record) error {
	return z.client.Delete(ctx, z.found.Name, records...)
}

func (z *providerZone) serves(ctx context.Context, r dnszone.Record) (seen bool) {
	if z.found != nil {
		_, seen = z.found.Check(ctx, r)
	}
	return seen
}
