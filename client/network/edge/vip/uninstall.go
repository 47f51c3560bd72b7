package vip

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"os"
	"os/exec"

	"github.com/google/nftables"
)

// Uninstall is like Release. After the machine's last block, it also removes the registry and undoes OpenHostFirewall.
func Uninstall(ctx context.Context, c Config) error {
	registry := cmp.Or(c.Registry, defaultRegistry)
	if _, err := os.Stat(registry); err != nil {
		return nil
	}
	if err := Release(c); err != nil {
		return err
	}
	if others, err := os.ReadDir(registry); err != nil || len(others) > 0 {
		return err
	}
	_ = os.Remove(registry)                                     // It may be a mount point.
	for _, program := range []string{"iptables", "ip6tables"} { // Most machines don't have the rule.
		for _, chain := range []string{"INPUT", "FORWARD"} {
			for _, rule := range iptablesRules(chain) {
				remove := append([]string{"-w", "-D", chain}, rule...)
				_ = exec.CommandContext(ctx, iptablesPath(program), remove...).Run()
			}
		}
	}
	var conn nftables.Conn
	chains, _ := conn.ListChains() // Without nftables, there is no rule either.
	err := closeFirewalld(ctx)
	for _, chain := range chains {
		if !isHostFilter(chain) {
			continue
		}
		rules, _ := conn.GetRules(chain.Table, chain) // OpenHostFirewall skips a chain that it can't read.
		for _, r := range rules {
			if bytes.Equal(r.UserData, comment(admittedComment)) {
				err = errors.Join(err, conn.DelRule(r), conn.Flush())
			}
		}
	}
	return err
}
