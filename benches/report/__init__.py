"""The parts of the command `benches/figures`."""
