"""Runs the rounds of a benchmark, and formats their results as cells of a Markdown table."""

import argparse
import contextlib
import statistics
import tempfile
from collections.abc import Callable, Iterable, Iterator, Sequence
from pathlib import Path
from typing import TypeVar

from servers import Cost, Server

Subject = TypeVar("Subject")
Outcome = TypeVar("Outcome")


def option_parser(description: str | None, rounds: int) -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(description=description)
    parser.add_argument("build", type=Path)
    parser.add_argument("--rounds", type=int, default=rounds)
    return parser


@contextlib.contextmanager
def workspace(parent: Path | None) -> Iterator[tuple[contextlib.ExitStack, Path]]:
    """Yields a stack for the servers, and a temporary directory that outlives them."""
    with tempfile.TemporaryDirectory(dir=parent) as folder, contextlib.ExitStack() as stack:
        yield stack, Path(folder)


def take_turns(subjects: Sequence[Subject], trial: Callable[[Subject], Outcome],
               rounds: int) -> list[list[Outcome]]:
    """Returns the outcomes of each subject. Each round begins with the next subject."""
    outcomes: list[list[Outcome]] = [[] for _ in subjects]
    for number in range(rounds):
        for turn in range(number, number + len(subjects)):
            outcomes[turn % len(subjects)].append(trial(subjects[turn % len(subjects)]))
    return outcomes


def medians(runs: Iterable[Iterable[float]], form: str = ",.0f", separator: str = "/") -> str:
    return separator.join(format(statistics.median(each), form) for each in runs)


def ratio_with_quartiles(ours: Iterable[float], theirs: Iterable[float]) -> str:
    ratios = [a / b for a, b in zip(ours, theirs)]
    low, middle, high = statistics.quantiles(ratios) if len(ratios) > 1 else ratios * 3
    return f"**{middle:.2f}** ({low:.2f}–{high:.2f})"


def ratio_with_range(ours: Iterable[float], theirs: Iterable[float]) -> str:
    ratios = [a / b for a, b in zip(ours, theirs)]
    return f"**{statistics.median(ratios):.2f}** ({min(ratios):.2f}–{max(ratios):.2f})"


def print_row(*cells: object) -> None:
    print("|", " | ".join(map(str, cells)), "|", flush=True)


def compare_rates(title: str, pair: Sequence[Server], rate: Callable[[Server], float],
                  rounds: int) -> None:
    rates = take_turns(pair, rate, rounds)
    print_row(title, pair[1].name, medians(rates), ratio_with_quartiles(*rates))


def compare_costs(title: str, pair: Sequence[Subject], trial: Callable[[Subject], Cost],
                  rounds: int) -> None:
    costs = take_turns(pair, trial, rounds)
    rates, cpu = ([[one[column] for one in each] for each in costs] for column in (0, 1))
    print_row(title, medians(rates), ratio_with_quartiles(*rates), medians(cpu, ".2f"))
