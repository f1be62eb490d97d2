"""The parts of tests/bench/peers."""
import measure  # noqa: F401  it puts the scenarios' library on the path

__all__ = ["measure"]
