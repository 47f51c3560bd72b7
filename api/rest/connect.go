package rest

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"strings"

	"cube/api"
	"cube/api/textfile"
	"cube/internal/protocol/identity"
)

const maxTokenFile = 4 << 10 // bytes

// Connect returns a client that authenticates with a token from 'cube token create', and retries what is safe to retry.
// address is a server's host or host:port, or several of them separated by commas. The default port is 5556.
//
// The token identifies its cluster, so the client needs no certificate to verify a server, and never sends the token to
// anyone else. The first request opens the connection.
func Connect(address, token string) (*Client, error) {
	token = strings.TrimSpace(token)
	if token == "" {
		return nil, api.Errorf(api.CodeInvalid, "the token is empty: create one with 'cube token create'")
	}
	c, err := NewTokenClient(address, Credential{Secret: token})
	if err != nil {
		return nil, err
	}
	c.retries = true
	return c, nil
}

// FromEnvironment is like [Connect], with the address in CUBE_ADDR, and the token in CUBE_TOKEN or in the file that
// CUBE_TOKEN_FILE names. Without a token, it uses the socket of the agent on this machine. It doesn't use the logins of
// 'cube login'. When the token of a task is replaced, the client reads the file again.
//
// CUBE_NAMESPACE is the default for [api.Submission.Namespace] and for [Client.Name].
func FromEnvironment() (*Client, error) {
	open := func(path string) (io.ReadCloser, error) { return os.Open(path) }
	credential, err := CredentialFromEnvironment(os.Getenv, open)
	if err != nil {
		return nil, err
	}
	namespace := os.Getenv("CUBE_NAMESPACE")
	if err := api.CheckName(namespace); namespace != "" && err != nil {
		return nil, api.Errorf(api.CodeInvalid, "CUBE_NAMESPACE %.80q %w", namespace, err)
	}
	var c *Client
	if address := os.Getenv("CUBE_ADDR"); credential.Secret == "" {
		c, err = NewClient(address)
	} else {
		c, err = NewTokenClient(address, credential)
	}
	if err != nil {
		return nil, api.Errorf(api.CodeInvalid, "CUBE_ADDR: %w", err)
	}
	c.retries = true
	c.namespace = namespace
	return c, nil
}

// CredentialFromEnvironment returns the token that CUBE_TOKEN or CUBE_TOKEN_FILE provides. Its Secret is empty if
// neither is set. Most programs use [FromEnvironment] instead.
func CredentialFromEnvironment(getenv func(string) string,
	open func(string) (io.ReadCloser, error)) (c Credential, err error) {
	read := func() (string, error) { return tokenFromEnvironment(getenv, open) }
	if getenv("CUBE_TOKEN_FILE") != "" {
		c.Reread = read
	}
	c.Secret, err = read()
	return c, err
}

func tokenFromEnvironment(getenv func(string) string, open func(string) (io.ReadCloser, error)) (string, error) {
	source := "CUBE_TOKEN"
	token, path := getenv(source), getenv("CUBE_TOKEN_FILE")
	var err error
	switch {
	case token == "" && path == "":
		return "", nil
	case token != "" && path != "":
		return "", api.Errorf(api.CodeInvalid, "CUBE_TOKEN and CUBE_TOKEN_FILE are both set: unset one of them")
	case identity.ContainsToken(path):
		return "", api.Errorf(api.CodeInvalid,
			"CUBE_TOKEN_FILE must be a path: to pass the token itself, use CUBE_TOKEN")
	case path != "":
		source = "CUBE_TOKEN_FILE=" + path
		token, err = readTokenFile(path, open)
	}
	if named, ok := errors.AsType[*fs.PathError](err); ok {
		err = named.Err // source already contains the path.
	}
	if err != nil {
		return "", api.Errorf(api.CodeInvalid, "%s: %w", source, err)
	}
	token = strings.TrimSpace(token)
	if _, err := identity.TokenPin(token); err != nil {
		return "", api.Errorf(api.CodeInvalid, "%s: %w", source, err)
	}
	return token, nil
}

func readTokenFile(path string, open func(string) (io.ReadCloser, error)) (string, error) {
	f, err := open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	text, err := textfile.Read(f, maxTokenFile)
	return string(text), err
}

// Name returns the full name of a job or secret in the namespace that [FromEnvironment] has found, such as
// "shop:worker" for "worker". A name that has a namespace keeps it. All other methods take and return full names, in
// which no prefix means the default namespace.
func (c *Client) Name(name string) string { return api.ResolveName(c.namespace, name) }
