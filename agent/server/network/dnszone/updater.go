package dnszone

import (
	"context"
	"encoding/base64"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"
)

// updater is an Editor that sends dynamic updates (RFC 2136), signed with TSIG (RFC 8945).
type updater struct {
	server, algorithm, keyName, secret string
}

// newUpdater accepts a key as BIND's tsig-keygen prints it, or in the form of 'nsupdate -y', which is also the first
// line that Knot's keymgr prints.
func newUpdater(server, key string) (_ *updater, ok bool) {
	const algorithm, name, secret = `(?P<a>hmac-sha(?:1|224|256|384|512))`, `(?P<n>[\w.-]+)`, `(?P<s>[^\s"]+)`
	for _, pattern := range []string{
		algorithm + `:` + name + `:` + secret,
		`key\s+"?` + name + `"?\s*{\s*algorithm\s+` + algorithm + `;\s*secret\s+"` + secret,
	} {
		re := regexp.MustCompile(pattern)
		if m := re.FindStringSubmatch(key); m != nil {
			u := &updater{server: server, algorithm: dns.Fqdn(m[re.SubexpIndex("a")]),
				keyName: dns.CanonicalName(m[re.SubexpIndex("n")]), secret: m[re.SubexpIndex("s")]}
			_, err := base64.StdEncoding.DecodeString(u.secret)
			return u, err == nil
		}
	}
	return nil, false
}

func (u *updater) Records(ctx context.Context, zone, name string) (records []Record, _ error) {
	// Only the prerequisite of an update tells a name from a wildcard that covers it. This update changes nothing.
	exists := new(dns.Msg).SetUpdate(zone)
	exists.NameUsed([]dns.RR{&dns.ANY{Hdr: dns.RR_Header{Name: name + "."}}})
	permission := "update " + name
	if reply, err := u.send(ctx, exists, permission); err != nil || reply.Rcode == dns.RcodeNameError {
		return nil, err
	}
	for _, kind := range []uint16{dns.TypeCNAME, dns.TypeA, dns.TypeAAAA, dns.TypeTXT} {
		question := new(dns.Msg).SetQuestion(name+".", kind)
		question.RecursionDesired = false
		reply, err := u.send(ctx, question, permission)
		if err != nil {
			return nil, err
		}
		records = append(records, answers(reply)...)
		if kind == dns.TypeCNAME && len(records) > 0 {
			break // The other answers would describe its target.
		}
	}
	return records, nil
}

func (u *updater) Add(ctx context.Context, zone string, records ...Record) error {
	return u.update(ctx, zone, records, (*dns.Msg).Insert)
}

func (u *updater) Delete(ctx context.Context, zone string, records ...Record) error {
	return u.update(ctx, zone, records, (*dns.Msg).Remove)
}

func (u *updater) update(ctx context.Context, zone string, records []Record, change func(*dns.Msg, []dns.RR)) error {
	update := new(dns.Msg).SetUpdate(zone)
	var what []string
	for _, r := range records {
		h := dns.RR_Header{Name: r.Name + ".", Rrtype: dns.StringToType[r.Type], Ttl: uint32(r.TTL.Seconds())}
		var rr dns.RR = &dns.TXT{Hdr: h, Txt: []string{r.Value}}
		if a := r.Address(); a.Is4() {
			rr = &dns.A{Hdr: h, A: a.AsSlice()}
		} else if a.Is6() {
			rr = &dns.AAAA{Hdr: h, AAAA: a.AsSlice()}
		}
		change(update, []dns.RR{rr})
		what = append(what, r.Type+" records of "+r.Name)
	}
	_, err := u.send(ctx, update, "update "+strings.Join(slices.Compact(what), " and "))
	return err
}

// send signs and sends a message. permission says what the key must be allowed to do.
func (u *updater) send(ctx context.Context, m *dns.Msg, permission string) (*dns.Msg, error) {
	const clockSkew = 300 // seconds, as RFC 8945 recommends
	m.SetTsig(u.keyName, u.algorithm, clockSkew, time.Now().Unix())
	client := &dns.Client{Net: "tcp", Timeout: lookupTimeout, TsigSecret: map[string]string{u.keyName: u.secret}}
	reply, err := exchange(ctx, client, m, u.server)
	if reply != nil && reply.Rcode != dns.RcodeSuccess && reply.Rcode != dns.RcodeNameError {
		return nil, fmt.Errorf("%s answered %s. Check the key, and that it may %s", u.server,
			dns.RcodeToString[reply.Rcode], permission)
	}
	return reply, err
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
