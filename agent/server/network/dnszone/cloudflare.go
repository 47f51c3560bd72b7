package dnszone

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/libdns/cloudflare"
	"github.com/libdns/libdns"
)

const (
	requestTimeout = 30 * time.Second
	maxResponse    = 1 << 20
	automaticTTL   = 1 // stands for five minutes; proxied records can't have another one
)

// cloudflareEditor is an Editor for Cloudflare. It reads records and adds addresses itself, because the library only
// reads whole zones and drops the proxy flag. Without that flag, a record would reveal the address behind the proxy.
type cloudflareEditor struct{ library *cloudflare.Provider }

type cloudflareRecord struct {
	ID      string `json:"id,omitempty"`
	Name    string `json:"name"`
	Type    string `json:"type"`
	Content string `json:"content"`
	TTL     int    `json:"ttl"` // seconds
	Proxied bool   `json:"proxied"`
}

func (c cloudflareRecord) record() Record {
	r := Record{Name: c.Name, Type: c.Type, Value: strings.Trim(c.Content, `"`)}
	if c.Proxied { // No client has this address in its cache.
		return r
	}
	if c.TTL == automaticTTL {
		r.TTL = 5 * time.Minute
	} else {
		r.TTL = time.Duration(c.TTL) * time.Second
	}
	return r
}

func (e cloudflareEditor) Records(ctx context.Context, zone, name string) (records []Record, _ error) {
	_, found, err := e.list(ctx, zone, name)
	for _, c := range found {
		if slices.Contains([]string{"A", "AAAA", "CNAME", "TXT"}, c.Type) {
			records = append(records, c.record())
		}
	}
	return records, err
}

func (e cloudflareEditor) Add(ctx context.Context, zone string, records ...Record) (err error) {
	for _, r := range records {
		if r.Type == "TXT" {
			_, err = e.library.AppendRecords(ctx, zone, forLibrary(zone, r))
		} else {
			err = e.addAddress(ctx, zone, r)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (e cloudflareEditor) Delete(ctx context.Context, zone string, records ...Record) error {
	_, err := e.library.DeleteRecords(ctx, zone, forLibrary(zone, records...))
	return err
}

func forLibrary(zone string, records ...Record) (out []libdns.Record) {
	for _, r := range records {
		out = append(out, libdns.RR{Name: libdns.RelativeName(r.Name+".", zone), Type: r.Type, Data: r.Value,
			TTL: r.TTL})
	}
	return out
}

// addAddress makes the record proxied if any record of its name is.
func (e cloudflareEditor) addAddress(ctx context.Context, zone string, r Record) error {
	path, others, err := e.list(ctx, zone, r.Name)
	if err != nil {
		return err
	}
	wanted := cloudflareRecord{Name: r.Name, Type: r.Type, Content: r.Value, TTL: int(r.TTL.Seconds())}
	if slices.ContainsFunc(others, func(c cloudflareRecord) bool { return c.Proxied }) {
		wanted.Proxied, wanted.TTL = true, automaticTTL
	}
	for _, c := range others {
		if c.record().Address() == r.Address() {
			return e.call(ctx, http.MethodPatch, path+"/"+c.ID, &wanted, nil)
		}
	}
	return e.call(ctx, http.MethodPost, path, &wanted, nil)
}

// list returns the path of the zone's records, and those that have the name.
func (e cloudflareEditor) list(ctx context.Context, zone, name string) (path string, found []cloudflareRecord,
	err error) {
	zone = strings.TrimSuffix(zone, ".")
	var zones []struct{ ID string }
	if err := e.call(ctx, http.MethodGet, "/zones?name="+url.QueryEscape(zone), nil, &zones); err != nil {
		return "", nil, err
	}
	if len(zones) != 1 {
		return "", nil, fmt.Errorf("the Cloudflare token has no access to the zone %s", zone)
	}
	path = "/zones/" + zones[0].ID + "/dns_records"
	err = e.call(ctx, http.MethodGet, path+"?per_page=1000&name="+url.QueryEscape(name), nil, &found)
	return path, found, err
}

func (e cloudflareEditor) call(ctx context.Context, method, path string, in *cloudflareRecord, out any) error {
	var body []byte
	if in != nil {
		body, _ = json.Marshal(in) // never fails
	}
	request, err := http.NewRequestWithContext(ctx, method, "https://api.cloudflare.com/client/v4"+path,
		bytes.NewReader(body))
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", "Bearer "+e.library.APIToken)
	request.Header.Set("Content-Type", "application/json")
	response, err := e.library.HTTPClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	answer := struct {
		Errors []struct{ Message string }
		Result any
	}{Result: out}
	err = json.NewDecoder(io.LimitReader(response.Body, maxResponse)).Decode(&answer)
	switch {
	case len(answer.Errors) > 0:
		return fmt.Errorf("the Cloudflare API answered %.200q", answer.Errors[0].Message)
	case response.StatusCode >= http.StatusMultipleChoices:
		return fmt.Errorf("the Cloudflare API answered with status %d", response.StatusCode)
	}
	return err
}
