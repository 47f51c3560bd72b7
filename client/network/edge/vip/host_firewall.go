package vip

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strings"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
)

// admittedMark is the bit of the packet mark that rule.admit sets. Kubernetes, Tailscale and wg-quick use lower bits.
const admittedMark uint32 = 1 << 27

// OpenHostFirewall makes the machine's own firewall, such as ufw, accept the packets that a block has admitted. A
// packet has to pass every table, so a block can't do this in its own. The added rule has no effect without a block,
// and only Uninstall removes it. Forwarded packets only need it for sandboxes and IPv6. The caller must be root.
func OpenHostFirewall(ctx context.Context, forwarded bool) error {
	err := openNFTables(forwarded)
	for _, program := range []string{"iptables", "ip6tables"} {
		err = errors.Join(err, openIPTables(ctx, program, "INPUT"))
		if forwarded {
			err = errors.Join(err, openIPTables(ctx, program, "FORWARD"))
		}
	}
	if forwarded {
		err = errors.Join(err, openFirewalld(ctx))
	}
	return err
}

func openIPTables(ctx context.Context, program, chain string) error {
	path := iptablesPath(program)
	out, err := exec.CommandContext(ctx, path, "-w", "-S", chain).Output()
	if err != nil {
		return nil // The machine doesn't have this kind of firewall.
	}
	rules := strings.Split(strings.TrimSpace(string(out)), "\n") // The first line has the policy.
	acceptsEverything := string(out) == "-P "+chain+" ACCEPT\n"
	if acceptsEverything || bytes.Contains(out, []byte(iptablesMark())) {
		return nil
	}
	position := 1
	// The operator's rules for containers, as in DOCKER-USER, stay ahead of ours. Only a catch-all rule comes after.
	catchAll := regexp.MustCompile(`^-A FORWARD -j (DROP|REJECT|LOG|ufw6?-after-logging-forward)`)
	if chain == "FORWARD" {
		for position < len(rules) && !catchAll.MatchString(rules[position]) {
			position++
		}
	}
	for _, rule := range iptablesRules(chain) {
		insert := append([]string{"-w", "-I", chain, fmt.Sprint(position)}, rule...)
		err = errors.Join(err, changeFirewall(ctx, path, insert...))
	}
	return err
}

// openFirewalld puts the sandboxes into a zone that accepts their packets, as Docker does with its bridges. That lasts
// until firewalld reloads.
func openFirewalld(ctx context.Context) error {
	if rules := listRules("firewalld"); len(rules) == 0 || bytes.Contains(rules, []byte(linkPrefix)) {
		return nil
	}
	return changeFirewall(ctx, "firewall-cmd", "--zone=trusted", "--add-interface="+linkPrefix+"+")
}

func closeFirewalld(ctx context.Context) error {
	if !bytes.Contains(listRules("firewalld"), []byte(linkPrefix)) {
		return nil
	}
	return changeFirewall(ctx, "firewall-cmd", "--zone=trusted", "--remove-interface="+linkPrefix+"+")
}

func changeFirewall(ctx context.Context, program string, args ...string) error {
	if out, err := exec.CommandContext(ctx, program, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %.200s", program, err, bytes.TrimSpace(out))
	}
	return nil
}

func iptablesPath(program string) string {
	if path, err := exec.LookPath(program); err == nil {
		return path
	}
	return "/usr/sbin/" + program
}

func iptablesMark() string { return fmt.Sprintf("%#x/%#[1]x", admittedMark) }

func iptablesRules(chain string) [][]string {
	accept := func(direction string) []string {
		return []string{direction, interfacePrefix + "+", "-m", "mark", "--mark", iptablesMark(), "-j", "ACCEPT"}
	}
	if chain == "INPUT" {
		return [][]string{accept("-i")}
	}
	return [][]string{accept("-i"), accept("-o")}
}

const admittedComment = "admitted by Cube"

func openNFTables(forwarded bool) error {
	var conn nftables.Conn
	chains, err := conn.ListChains()
	label := comment(admittedComment)
	for _, c := range chains {
		if !isHostFilter(c) {
			continue
		}
		if *c.Hooknum == *nftables.ChainHookForward && !forwarded {
			continue
		}
		rules, failure := conn.GetRules(c.Table, c)
		done := slices.ContainsFunc(rules, func(r *nftables.Rule) bool { return bytes.Equal(r.UserData, label) })
		if failure == nil && !done {
			addAdmitted(&conn, c, rules)
			failure = conn.Flush()
		}
		err = errors.Join(err, failure)
	}
	return err
}

// addAdmitted puts Cube's rules where openIPTables would.
func addAdmitted(conn *nftables.Conn, c *nftables.Chain, rules []*nftables.Rule) {
	matches, position := []rule{rule{}.inInterface(ownInterfaces)}, 0
	if *c.Hooknum == *nftables.ChainHookForward {
		matches = append(matches, rule{}.outInterface(ownInterfaces))
		position = slices.IndexFunc(rules, refusesEverything)
	}
	for _, match := range matches {
		r := &nftables.Rule{Table: c.Table, Chain: c, Exprs: match.admitted().accept(),
			UserData: comment(admittedComment)}
		if position < 0 || len(rules) == 0 {
			conn.AddRule(r)
			continue
		}
		r.Position = rules[position].Handle
		conn.InsertRule(r)
	}
}

func refusesEverything(r *nftables.Rule) bool {
	for _, e := range r.Exprs {
		switch e := e.(type) {
		case *expr.Counter, *expr.Log:
		case *expr.Reject:
			return true
		case *expr.Verdict:
			return e.Kind == expr.VerdictDrop
		default:
			return false
		}
	}
	return false
}

// isHostFilter reports whether a chain filters input or forwarding, and tolerates rules that its owner didn't write.
func isHostFilter(c *nftables.Chain) bool {
	if c.Type != nftables.ChainTypeFilter || c.Hooknum == nil {
		return false
	}
	if *c.Hooknum != *nftables.ChainHookInput && *c.Hooknum != *nftables.ChainHookForward {
		return false
	}
	families := []nftables.TableFamily{nftables.TableFamilyINet, nftables.TableFamilyIPv4, nftables.TableFamilyIPv6}
	if !slices.Contains(families, c.Table.Family) {
		return false
	}
	ofIPTables := (c.Name == "INPUT" || c.Name == "FORWARD") && c.Table.Family != nftables.TableFamilyINet
	if ofIPTables {
		return false
	}
	return c.Table.Name != "firewalld" && c.Table.Name != "docker-bridges" &&
		!strings.HasPrefix(c.Table.Name, tablePrefix)
}
