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
)

const (
	requestTimeout = 30 * time.Second
	maxResponse    = 1 << 20
	automaticTTL   = 1 // stands for five minutes; proxied records can't have another one
)

// cloudflareEditor is an Editor for Cloudflare. libdns won't serve: it only reads whole zones, ignores errors when it
// deletes, and drops the proxy flag. Without that flag, a record would reveal the address behind the proxy.
type cloudflareEditor struct {
	token  string
	client *http.Client
}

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

// is reports whether c has the type and value of r. An IPv6 address has several spellings.
func (c cloudflareRecord) is(r Record) bool {
	if r.Address().IsValid() {
		return c.record().Address() == r.Address()
	}
	return c.Type == r.Type && c.record().Value == r.Value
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

func (e cloudflareEditor) Add(ctx context.Context, zone string, records ...Record) error {
	for _, r := range records {
		if err := e.add(ctx, zone, r); err != nil {
			return err
		}
	}
	return nil
}

// add makes an address proxied if any record of its name is.
func (e cloudflareEditor) add(ctx context.Context, zone string, r Record) error {
	path, others, err := e.list(ctx, zone, r.Name)
	if err != nil {
		return err
	}
	wanted := cloudflareRecord{Name: r.Name, Type: r.Type, Content: r.Value, TTL: int(r.TTL.Seconds())}
	if r.Type == "TXT" {
		wanted.Content = `"` + r.Value + `"`
	} else if slices.ContainsFunc(others, func(c cloudflareRecord) bool { return c.Proxied }) {
		wanted.Proxied, wanted.TTL = true, automaticTTL
	}
	for _, c := range others {
		if c.is(r) {
			return e.call(ctx, http.MethodPatch, path+"/"+c.ID, &wanted, nil)
		}
	}
	return e.call(ctx, http.MethodPost, path, &wanted, nil)
}

func (e cloudflareEditor) Delete(ctx context.Context, zone string, records ...Record) error {
	for _, r := range records {
		path, found, err := e.list(ctx, zone, r.Name)
		if err != nil {
			return err
		}
		for _, c := range found {
			if !c.is(r) {
				continue
			}
			if err := e.call(ctx, http.MethodDelete, path+"/"+c.ID, nil, nil); err != nil {
				return err
			}
		}
	}
	return nil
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
	request.Header.Set("Authorization", "Bearer "+e.token)
	request.Header.Set("Content-Type", "application/json")
	response, err := e.client.Do(request)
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
