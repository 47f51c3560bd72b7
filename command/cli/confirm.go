package cli

import (
	"bufio"
	"errors"
	"fmt"
	"strings"
)

// Confirm asks the user to confirm an action that cannot be undone.
func (s *Session) Confirm(yes bool, question string) error {
	if yes {
		return nil
	}
	if !s.IsTerminal() {
		return errors.New("this action cannot be undone. Use -yes to confirm in non-interactive mode")
	}
	s.Print(s.wrapped(question+" [y/N]") + " ")
	reply, err := bufio.NewReader(s.Stdin).ReadString('\n')
	if err != nil && reply == "" {
		return fmt.Errorf("failed to read confirmation: %w", err)
	}
	switch strings.ToLower(strings.TrimSpace(reply)) {
	case "y", "yes":
		return nil
	}
	return errors.New("cancelled, nothing was changed")
}
