"""The rows of bench/headline, and their output as a Markdown table and as a chart."""
import dataclasses
import html
import math
import pathlib
from typing import Optional

SERVERS = "Roost", "Dovecot", "Cyrus"
BEGIN, END = "<!-- headline: begin -->", "<!-- headline: end -->"
TEXT, AHEAD, BEHIND = "#7a828c", "#2f81d6", "#e0641c"  # each is readable on white and on black
LABELS_WIDTH, BARS_WIDTH, MARGIN, ROW_HEIGHT = 480, 400, 50, 24


@dataclasses.dataclass
class Row:
    label: str
    is_rate: bool = False  # more is better
    values: dict[str, float] = dataclasses.field(default_factory=dict)  # by server
    failures: dict[str, str] = dataclasses.field(default_factory=dict)
    rounds: dict[str, list[dict[str, float]]] = dataclasses.field(default_factory=dict)
    is_detail: bool = False  # it is published in the second table
    is_relative: bool = False  # each server is compared with itself, so there is no ratio between them

    def ratio(self) -> Optional[float]:
        """To the better peer; above 1, Roost is ahead. A peer that has failed may be the better one, so then there is no ratio."""
        peers = [value for name, value in self.values.items() if name != "Roost"]
        if self.is_relative or self.failures or not peers or "Roost" not in self.values or min(self.values.values()) <= 0:
            return None
        return self.values["Roost"] / max(peers) if self.is_rate else min(peers) / self.values["Roost"]

    def cost_beside_dovecot(self) -> Optional[float]:
        """Below 1, Roost is ahead."""
        if self.is_rate or self.ratio() is None or "Dovecot" not in self.values:
            return None
        return self.values["Roost"] / self.values["Dovecot"]


def number(value: float, digits: int = 3) -> str:
    return f"{value:,.{max(0, digits - 1 - math.floor(math.log10(value))) if value > 0 else 0}f}"


def ratio_text(ratio: float) -> str:
    """A row that is behind is never rounded up to 1."""
    return number(ratio if ratio >= 1 else min(ratio, 0.99), 2)


def table(rows: list[Row]) -> str:
    lines = [["", *SERVERS, "ratio"], ["---", *["---:"] * (len(SERVERS) + 1)]]
    for row in rows:
        cells = ["failed" if name in row.failures else number(row.values[name]) if name in row.values else "" for name in SERVERS]
        ratio = row.ratio()
        lines.append([row.label, *cells, "" if ratio is None else ratio_text(ratio) if ratio >= 1 else f"**{ratio_text(ratio)}, behind**"])
    return "".join(f"| {' | '.join(line)} |\n" for line in lines)


def chart(rows: list[Row]) -> str:
    ratios = [(row.label, ratio) for row in rows if not row.is_detail and (ratio := row.ratio())]
    low, high = min([0.5, *(ratio for _, ratio in ratios)]), max([2, *(ratio for _, ratio in ratios)])
    top, bottom, width = 52, 52 + ROW_HEIGHT * len(ratios), LABELS_WIDTH + BARS_WIDTH + 2 * MARGIN

    def x(ratio: float) -> float:
        return LABELS_WIDTH + MARGIN + BARS_WIDTH * math.log(ratio / low) / math.log(high / low)

    def text(at: float, y: float, anchor: str, words: str, colour: str = TEXT) -> str:
        return f'<text x="{at:.1f}" y="{y}" text-anchor="{anchor}" fill="{colour}">{html.escape(words)}</text>'
    parts = [f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{bottom + 8}" viewBox="0 0 {width} {bottom + 8}" '
             'font-family="sans-serif" font-size="13">',
             text(width / 2, 18, "middle", "Roost compared with the better of Dovecot and Cyrus. Above 1, Roost is ahead. The scale is logarithmic.")]
    for tick in (step * 10.0 ** power for power in range(-4, 6) for step in ((1, 2, 5) if high / low < 1000 else (1,))):
        if low <= tick <= high:
            parts += [f'<path d="M{x(tick):.1f} {top - 4}V{bottom}" stroke="{TEXT}" opacity="{1 if tick == 1 else 0.2}"/>',
                      text(x(tick), top - 10, "middle", f"{tick:g}")]
    for i, (label, ratio) in enumerate(ratios):
        y, colour = top + i * ROW_HEIGHT, AHEAD if ratio >= 1 else BEHIND
        parts += [text(LABELS_WIDTH, y + 16, "end", label.replace("`", ""), TEXT if ratio >= 1 else BEHIND),
                  f'<rect x="{min(x(1), x(ratio)):.1f}" y="{y + 4}" width="{abs(x(ratio) - x(1)):.1f}" height="16" fill="{colour}"/>',
                  text(x(ratio) + (5 if ratio >= 1 else -5), y + 16, "start" if ratio >= 1 else "end", ratio_text(ratio), colour)]
    return "\n".join([*parts, "</svg>\n"])


def has_markers(page: pathlib.Path) -> bool:
    return END in page.read_text().partition(BEGIN)[2]


def publish(rows: list[Row], readme: pathlib.Path, details: pathlib.Path) -> None:
    for page in readme, details:
        before, _, rest = page.read_text().partition(BEGIN)
        text = table([row for row in rows if row.is_detail == (page == details)])
        page.write_text(f"{before}{BEGIN}\n\n{text}\n{END}{rest.partition(END)[2]}")
    readme.with_name("headline.svg").write_text(chart(rows))
