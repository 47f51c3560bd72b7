package command

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"time"

	"cube/api"
	"cube/api/brief"
	"cube/command/cli"
)

func newCertificateSet(m *cli.Meta) *cli.Command {
	var read cli.ReadFlags
	var source certificateSource
	return &cli.Command{
		Meta: m, Name: "certificate set", Args: "<name>", Min: 1, Max: 1, Predict: cli.PredictCertificates,
		SecretArg: true, ReadsInput: true,
		Synopsis: "Add or replace a custom certificate",
		Description: `
Stores a certificate and its private key. Routes in the same namespace can then use it with tls = "<name>". If you
replace a certificate, the edges switch to the new one without closing any connections.

The certificate and the key must be in PEM format. Put any intermediate certificates after your own. If you specify
secrets instead of files, the certificate is updated whenever the secrets change.`,
		Example: `
$ cube certificate set shop -cert fullchain.pem -key privkey.pem
$ cube certificate set shop -cert-secret tls.crt -key-secret tls.key`,
		Flags: func(f *flag.FlagSet) {
			read.DeclareData(f)
			f.StringVar(&source.chainFile, "cert", "", "Read the certificate chain from this `file`.")
			f.StringVar(&source.keyFile, "key", "", "Read the private key from this `file`.")
			f.StringVar(&source.ChainSecret, "cert-secret", "", "Read the certificate chain from this `secret`.")
			f.StringVar(&source.KeySecret, "key-secret", "", "Read the private key from this `secret`.")
		},
		Run: cli.ReadAndShow(&read, "setting certificate %q",
			func(ctx context.Context, s *cli.Session, c api.Cluster, args []string) (*api.Certificate, error) {
				name, err := api.CheckCertificateName(args[0])
				if err != nil {
					return nil, err
				}
				request, err := source.request()
				if err != nil {
					return nil, err
				}
				stored, err := cli.Write(ctx, s, func(ctx context.Context, w api.WriteMeta) (*api.Certificate, error) {
					return c.SetCertificate(ctx, name, request, w)
				})
				if api.CodeOf(err) == api.CodeInvalid && source.chainFile != "" { // the server never sees the paths
					err = fmt.Errorf("%w (-cert %s, -key %s)", err, source.chainFile, source.keyFile)
				}
				return stored, err
			},
			func(s *cli.Session, _ cli.Format, c *api.Certificate) {
				s.Print(fmt.Sprintf("Stored certificate %q for %s, valid until %s\n", c.Name,
					cli.Printable(brief.List(c.Hosts, 5)), c.NotAfter.Format(time.DateOnly)))
				if len(c.UsedBy) == 0 {
					s.Print(fmt.Sprintf("To use it, add tls = %q to a route\n", api.ShortName(c.Name)))
				}
			}),
	}
}

type certificateSource struct {
	chainFile, keyFile string
	api.CertificateSecrets
}

func (c *certificateSource) request() (r api.CertificateRequest, err error) {
	bothSecrets := c.ChainSecret != "" && c.KeySecret != ""
	noSecrets := c.ChainSecret == "" && c.KeySecret == ""
	bothFiles := c.chainFile != "" && c.keyFile != ""
	noFiles := c.chainFile == "" && c.keyFile == ""
	switch {
	case bothSecrets && noFiles:
		r.CertificateSecrets = c.CertificateSecrets
	case bothFiles && noSecrets:
		r.Chain, err = readPEMFile(c.chainFile)
		if err == nil {
			r.Key, err = readPEMFile(c.keyFile)
		}
	default:
		err = errors.New("specify either -cert and -key, or -cert-secret and -key-secret")
	}
	return r, err
}

func readPEMFile(path string) (string, error) {
	text, err := cli.ReadText(path, api.MaxSecretSize)
	if err != nil {
		return "", fmt.Errorf("%s: %w", path, err)
	}
	return text, nil
}
