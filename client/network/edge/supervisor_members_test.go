package edge

import (
	"errors"
	"net"
	"net/netip"
	"reflect"
	"testing"
	"time"

	"cube/api"
	"cube/client/driver"
	"cube/internal/model"
)

func TestMembersGetAddressesInTurn(t *testing.T) {
	s := &Supervisor{settled: map[driver.Key]time.Time{}}
	add := func(id api.ID) (netip.Addr, error) {
		m, err := s.addMember(driver.Member{Key: driver.Key{Allocation: id}, Container: true},
			netip.MustParsePrefix("10.82.0.0/29"), []netip.Addr{netip.MustParseAddr("10.82.0.6")})
		return m.Address, err
	}
	first, _ := add(1)
	if again, _ := add(1); again != first {
		t.Errorf("the same instance got %s, then %s", first, again)
	}
	s.setMembers(nil)
	for id := range api.ID(4) {
		got, err := add(id)
		if err != nil || (got == first) != (id == 3) || got.As4()[3] < 2 || got.As4()[3] > 5 {
			t.Fatalf("instance %d got %s, %v after %s was freed", id, got, err, first)
		}
	}
	if got, err := add(9); err == nil {
		t.Errorf("a full subnet gave %s", got)
	}
}

func TestSyncOnlyDropsMembersThatHaveEnded(t *testing.T) {
	const ended, starting, justStarted, program, unknown = 1, 2, 3, 4, 5
	member := func(id api.ID) driver.Member {
		return driver.Member{Key: driver.Key{Allocation: id}, Container: id != program}
	}
	s := &Supervisor{settled: map[driver.Key]time.Time{member(starting).Key: {}}}
	s.setMembers([]driver.Member{member(ended), member(starting), member(justStarted), member(program)})
	err := s.Sync(t.Context(), true, func() ([]driver.Member, error) {
		s.settled[member(justStarted).Key] = time.Now()
		return []driver.Member{member(unknown)}, nil
	})
	want := []driver.Member{member(starting), member(justStarted), member(program), member(unknown)}
	if got := s.network().Members; err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, %v", got, err)
	}
}

func TestMemberCannotCloseAPortOfTheMachine(t *testing.T) {
	ssh, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ssh.Close()
	address := netip.MustParseAddrPort(ssh.Addr().String())
	s := &Supervisor{cfg: Config{Address: address.Addr()}}
	_, err = s.addMember(driver.Member{Ports: []driver.HostPort{{Number: address.Port()}}}, netip.Prefix{}, nil)
	if e, ok := errors.AsType[*driver.StartError](err); !ok || e.Failure != model.FailurePortTaken {
		t.Errorf("got %v, want a port conflict", err)
	}
}
