package certificates

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/mholt/acmez/v3/acme"

	"cube/fsm"
	"cube/internal/model"
)

func (a *attempt) authorize(ctx context.Context, url string) error {
	authorization, err := a.client.GetAuthorization(ctx, a.account, url)
	if err == nil && authorization.Status == acme.StatusPending {
		err = a.startChallenge(ctx, authorization.Challenges)
	}
	if err != nil {
		return err
	}
	authorization, err = a.client.PollAuthorization(ctx, a.account, authorization)
	challengeFailed := err != nil && authorization.Status != acme.StatusPending
	if challengeFailed && a.dns == nil {
		a.row.Method = otherMethod(a.row.Method)
		return fmt.Errorf("%w: %w", errRetryable, err)
	}
	return err
}

func otherMethod(method string) string {
	if method == acme.ChallengeTypeHTTP01 {
		return acme.ChallengeTypeTLSALPN01
	}
	return acme.ChallengeTypeHTTP01
}

// startChallenge sends a challenge to the edges, and then asks the CA to validate it. The CA connects from several
// locations, and each connection can reach a different edge.
func (a *attempt) startChallenge(ctx context.Context, offered []acme.Challenge) error {
	if a.dns != nil {
		return a.startDNSChallenge(ctx, offered)
	}
	for _, method := range []string{cmp.Or(a.row.Method, acme.ChallengeTypeTLSALPN01), otherMethod(a.row.Method)} {
		i := slices.IndexFunc(offered, func(c acme.Challenge) bool { return c.Type == method })
		if i < 0 {
			continue
		}
		c := offered[i]
		a.row.Method = method
		err := a.publish(ctx, c.Token, c.KeyAuthorization)
		if err == nil && c.Status == acme.StatusPending {
			_, err = a.client.InitiateChallenge(ctx, a.account, c)
		}
		return err
	}
	return errors.New("the CA offers neither TLS-ALPN-01 nor HTTP-01")
}

func (a *attempt) publish(ctx context.Context, token, answer string) error {
	a.row.Progress.Challenge = &model.Challenge{Host: a.row.Host, Token: token, KeyAuthorization: answer}
	if err := a.save(fsm.UpdateACME{}); err != nil {
		return err
	}
	a.loop.AwaitEdges(ctx)
	return ctx.Err()
}
