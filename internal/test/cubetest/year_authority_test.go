//go:build long

package cubetest

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net"
	"net/http"
	"sync"
	"time"

	"cube/api"
)

const (
	authorityIP  = "10.0.9.2"
	authorityURL = "https://" + authorityIP
	// certificateLife is that of the short certificates of Let's Encrypt.
	certificateLife = 160 * time.Hour
)

// authority is an ACME server that believes every order. Pebble can't run in a bubble, as its goroutines never end.
type authority struct {
	key    *ecdsa.PrivateKey
	root   *x509.Certificate
	issued sync.Map // the PEM certificates that wait for their download, by host
}

func (c *Cluster) startAuthority() api.ACMESettings {
	check := c.Servers[0].check
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	check(err)
	a := &authority{key: key, root: &x509.Certificate{IPAddresses: []net.IP{net.ParseIP(authorityIP)},
		NotBefore: time.Now(), NotAfter: time.Now().AddDate(100, 0, 0)}}
	root, err := x509.CreateCertificate(rand.Reader, a.root, a.root, key.Public(), key)
	check(err)
	listener, err := c.Net.Host(authorityIP).Listen(authorityIP + ":443")
	check(err)
	server := &http.Server{Handler: a}
	go server.Serve(tls.NewListener(listener,
		&tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{root}, PrivateKey: key}}}))
	c.t.Cleanup(func() { server.Close() })
	return api.ACMESettings{Directory: authorityURL + "/directory", CA: api.RootCertificates(certificatePEM(root)),
		CheckHosts: new(false)}
}

func certificatePEM(der []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
}

func (a *authority) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var signed struct{ Payload string }
	var request struct {
		Identifiers []struct{ Value string }
		CSR         string
	}
	_ = json.NewDecoder(r.Body).Decode(&signed) // Most requests have no payload.
	payload, _ := base64.RawURLEncoding.DecodeString(signed.Payload)
	_ = json.Unmarshal(payload, &request)

	w.Header().Set("Replay-Nonce", rand.Text())
	w.Header().Set("Content-Type", "application/json")
	order := func(host, status string) {
		w.Header().Set("Location", authorityURL+"/order?"+host)
		fmt.Fprintf(w, `{"status": %q, "identifiers": [{"type": "dns", "value": %q}],
			"finalize": "%[3]s/finalize?%[2]s", "certificate": "%[3]s/certificate?%[2]s"}`, status, host, authorityURL)
	}
	switch host := r.URL.RawQuery; r.URL.Path {
	case "/directory":
		fmt.Fprintf(w, `{"newNonce": "%s/nonce", "newAccount": "%[1]s/account", "newOrder": "%[1]s/new"}`, authorityURL)
	case "/account":
		w.Header().Set("Location", authorityURL+"/account")
		fmt.Fprint(w, `{"status": "valid"}`)
	case "/new":
		order(request.Identifiers[0].Value, "ready")
	case "/order":
		order(host, "ready")
	case "/finalize":
		if err := a.issue(host, request.CSR); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		order(host, "valid")
	case "/certificate":
		chain, _ := a.issued.LoadAndDelete(host)
		w.Header().Set("Content-Type", "application/pem-certificate-chain")
		fmt.Fprint(w, chain)
	}
}

func (a *authority) issue(host, encoded string) error {
	der, err := base64.RawURLEncoding.DecodeString(encoded)
	if err != nil {
		return err
	}
	request, err := x509.ParseCertificateRequest(der)
	if err != nil {
		return err
	}
	leaf := &x509.Certificate{DNSNames: []string{host}, NotBefore: time.Now(),
		NotAfter: time.Now().Add(certificateLife)}
	der, err = x509.CreateCertificate(rand.Reader, leaf, a.root, request.PublicKey, a.key)
	if err != nil {
		return err
	}
	a.issued.Store(host, certificatePEM(der))
	return nil
}
