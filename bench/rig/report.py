"""Formats the rounds of a shape."""

import statistics
from collections.abc import Iterable, Iterator

from rig.sides import OURS

# By figure and side, the value of each round. It is None where a round has no such figure.
Figures = dict[str, dict[str, list[float | None]]]


def percentile(values: Iterable[float], percent: int) -> float:
    ordered = sorted(values)
    return ordered[min(len(ordered) * percent // 100, len(ordered) - 1)]


def _text(value: float | None) -> str:
    return "-" if value is None else f"{value:,.0f}" if abs(value) >= 100 else f"{value:.3g}"


def _row(label: str, rounds: list[float | None]) -> str:
    median = statistics.median(value for value in rounds if value is not None)
    return f"  {label:30}{_text(median):>9}   rounds: {' '.join(map(_text, rounds))}"


def lines(figures: Figures) -> Iterator[str]:
    """Each side's median and rounds. A ratio pairs the values of one round, since the machine's speed drifts."""
    for figure, sides in figures.items():
        yield figure
        for name, rounds in sides.items():
            yield _row(name, rounds)
            ratios = [a / b if a is not None and b else None for a, b in zip(sides.get(OURS, []), rounds)]
            if name != OURS and (known := [ratio for ratio in ratios if ratio is not None]):
                yield _row(f"ratio to {name}", ratios) + ("   on both sides of 1" * (min(known) < 1 < max(known)))
