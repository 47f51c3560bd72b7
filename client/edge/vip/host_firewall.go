package vip

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"

	"github.com/google/nftables"
)

// admittedMark is the bit of the packet mark that rule.admit sets. Kubernetes, Tailscale and wg-quick use lower bits.
const admittedMark uint32 = 1 << 27

// OpenHostFirewall makes the machine's own firewall, such as ufw, accept the packets that a block has admitted. A
// packet has to pass every table, so a block can't do this in its own. The added rule has no effect without a block,
// and only Uninstall removes it. The caller must be root.
func OpenHostFirewall(ctx context.Context) error {
	return errors.Join(openIPTables(ctx, "iptables"), openIPTables(ctx, "ip6tables"), openNFTables())
}

func openIPTables(ctx context.Context, program string) error {
	path := iptablesPath(program)
	out, err := exec.CommandContext(ctx, path, "-w", "-S", "INPUT").Output()
	if rules := string(out); err != nil || rules == "-P INPUT ACCEPT\n" || strings.Contains(rules, iptablesMark()) {
		return err
	}
	return exec.CommandContext(ctx, path, iptablesRule("-I")...).Run()
}

func iptablesPath(program string) string {
	if path, err := exec.LookPath(program); err == nil {
		return path
	}
	return "/usr/sbin/" + program
}

func iptablesMark() string { return fmt.Sprintf("%#x/%#[1]x", admittedMark) }

func iptablesRule(action string) []string {
	return []string{"-w", action, "INPUT", "-i", interfacePrefix + "+", "-m", "mark", "--mark", iptablesMark(),
		"-j", "ACCEPT"}
}

const admittedComment = "admitted by Cube"

func openNFTables() error {
	var conn nftables.Conn
	chains, err := conn.ListChains()
	label := comment(admittedComment)
	for _, c := range chains {
		if !isInputFilter(c) {
			continue
		}
		rules, failure := conn.GetRules(c.Table, c)
		done := slices.ContainsFunc(rules, func(r *nftables.Rule) bool { return bytes.Equal(r.UserData, label) })
		if failure == nil && !done {
			conn.InsertRule(&nftables.Rule{Table: c.Table, Chain: c, Exprs: rule{}.admitted().accept(),
				UserData: label})
			failure = conn.Flush()
		}
		err = errors.Join(err, failure)
	}
	return err
}

// isInputFilter reports whether a chain filters input, and tolerates rules that its owner didn't write.
func isInputFilter(c *nftables.Chain) bool {
	families := []nftables.TableFamily{nftables.TableFamilyINet, nftables.TableFamilyIPv4, nftables.TableFamilyIPv6}
	ofIPTables := c.Name == "INPUT" && c.Table.Family != nftables.TableFamilyINet
	return c.Type == nftables.ChainTypeFilter && c.Hooknum != nil && *c.Hooknum == *nftables.ChainHookInput &&
		slices.Contains(families, c.Table.Family) && !ofIPTables && c.Table.Name != "firewalld" &&
		!strings.HasPrefix(c.Table.Name, tablePrefix)
}
