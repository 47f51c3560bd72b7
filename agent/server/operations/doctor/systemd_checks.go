package doctor

func unitName(m *Machine) string { return shellWord(m.Facts.Unit.Name, "UNIT") }

func editUnit(m *Machine, setting string) string {
	return "Run 'systemctl edit " + unitName(m) + "' and add " + setting + " under [Service]."
}

// checkKillMode only applies to nodes, because servers start no other processes.
func checkKillMode(f *Facts, found *findings) {
	for _, m := range responding(f.Nodes) {
		if mode := m.Facts.Unit.KillMode; mode == "control-group" || mode == "mixed" {
			interrupts := warning("Restarting the agent interrupts traffic",
				"When the agent stops, systemd also kills the edge process and all raw_exec instances.",
				editUnit(m, "KillMode=process"))
			found.add(interrupts, m.Name, "KillMode=%s", mode)
		}
	}
}

func checkAutostart(f *Facts, found *findings) {
	for _, m := range f.agents() {
		if m.Facts.Unit.Restart == "no" {
			noRestart := warning("Agent won't restart after a crash", "The agent must be started manually.",
				editUnit(m, "Restart=on-failure"))
			found.add(noRestart, m.Name, "Restart=no")
		}
		if m.Facts.Unit.UnitFileState == "disabled" {
			disabled := warning("Agent won't start after a reboot", "The agent must be started manually.",
				"Run 'systemctl enable "+unitName(m)+"'.")
			found.add(disabled, m.Name, "the unit is disabled")
		}
	}
}
