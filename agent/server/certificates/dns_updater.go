package certificates

import (
	"context"
	"encoding/base64"
	"fmt"
	"regexp"
	"time"

	"github.com/libdns/libdns"
	"github.com/miekg/dns"
)

// dnsUpdater is a libdns provider for TXT records that sends dynamic updates (RFC 2136), signed with TSIG (RFC 8945).
type dnsUpdater struct {
	server, algorithm, keyName, secret string
}

// newDNSUpdater accepts a key as BIND's tsig-keygen prints it, or in the form of 'nsupdate -y', which is also the first
// line that Knot's keymgr prints.
func newDNSUpdater(server, key string) (_ *dnsUpdater, ok bool) {
	const algorithm, name, secret = `(?P<a>hmac-sha(?:1|224|256|384|512))`, `(?P<n>[\w.-]+)`, `(?P<s>[^\s"]+)`
	for _, pattern := range []string{
		algorithm + `:` + name + `:` + secret,
		`key\s+"?` + name + `"?\s*{\s*algorithm\s+` + algorithm + `;\s*secret\s+"` + secret,
	} {
		re := regexp.MustCompile(pattern)
		if m := re.FindStringSubmatch(key); m != nil {
			u := &dnsUpdater{server: server, algorithm: dns.Fqdn(m[re.SubexpIndex("a")]),
				keyName: dns.CanonicalName(m[re.SubexpIndex("n")]), secret: m[re.SubexpIndex("s")]}
			_, err := base64.StdEncoding.DecodeString(u.secret)
			return u, err == nil
		}
	}
	return nil, false
}

func (u *dnsUpdater) AppendRecords(ctx context.Context, zone string, r []libdns.Record) ([]libdns.Record, error) {
	return r, u.send(ctx, zone, r, (*dns.Msg).Insert)
}

func (u *dnsUpdater) DeleteRecords(ctx context.Context, zone string, r []libdns.Record) ([]libdns.Record, error) {
	return r, u.send(ctx, zone, r, (*dns.Msg).Remove)
}

func (u *dnsUpdater) send(ctx context.Context, zone string, records []libdns.Record,
	change func(*dns.Msg, []dns.RR)) error {
	const clockSkew = 300 // seconds, as RFC 8945 recommends
	update := new(dns.Msg).SetUpdate(zone)
	for _, record := range records {
		r := record.RR()
		change(update, []dns.RR{&dns.TXT{Txt: []string{r.Data}, Hdr: dns.RR_Header{
			Name: libdns.AbsoluteName(r.Name, zone), Rrtype: dns.TypeTXT, Ttl: uint32(r.TTL.Seconds())}}})
	}
	update.SetTsig(u.keyName, u.algorithm, clockSkew, time.Now().Unix())
	client := &dns.Client{Net: "tcp", Timeout: lookupTimeout, TsigSecret: map[string]string{u.keyName: u.secret}}
	reply, err := exchange(ctx, client, update, u.server)
	if reply != nil && reply.Rcode != dns.RcodeSuccess {
		return fmt.Errorf("%s answered %s. Check the key, and that it may update TXT records in the zone %s",
			u.server, dns.RcodeToString[reply.Rcode], zone[:len(zone)-1])
	}
	return err
}

// exchange sends a message. Unlike the library, it returns as soon as ctx is canceled, so that a leader can step down.
func exchange(ctx context.Context, client *dns.Client, m *dns.Msg, server string) (*dns.Msg, error) {
	conn, err := client.DialContext(ctx, server)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	reply, _, err := client.ExchangeWithConnContext(ctx, m, conn)
	return reply, err
}
