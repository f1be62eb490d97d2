"""The differences between releases that are intended (docs/internals/comparison.md).

Each one accounts for single harms in a run, never for a whole cell, so that a regression beside it still shows. It applies only
between a reference before one of its releases and a candidate from that release on. The changelog of that release must name it."""
import dataclasses
import typing


@dataclasses.dataclass(frozen=True)
class Intended:
    title: str
    releases: tuple[str, ...]
    explains: typing.Callable  # (cell, harms) -> those of them that it accounts for


# This release accepts none against the previous one.
INTENDED: list[Intended] = []
