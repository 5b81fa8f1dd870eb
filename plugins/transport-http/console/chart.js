// A line chart of the last five minutes.
import { make } from "./dom.js";

const WINDOW_MS = 300000;
const [WIDTH, HEIGHT, LEFT, TOP, BOTTOM] = [560, 176, 84, 12, 150];

/** @type {(tag: string, attributes: Record<string, string | number>, text?: string) => Element} */
function shape(tag, attributes, text = "") {
  const element = document.createElementNS("http://www.w3.org/2000/svg", tag);
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, String(value));
  element.textContent = text;
  return element;
}

export class Chart {
  /**
   * @param {string} title
   * @param {string[]} names One for each line.
   * @param {(value: number) => string} format
   */
  constructor(title, names, format) {
    this.title = title;
    this.names = names;
    this.format = format;
    this.element = make("figure", "");
  }

  /**
   * @param {number[]} ages In milliseconds, oldest first.
   * @param {(number | null)[][]} lines A null leaves a gap.
   */
  draw(ages, lines) {
    const highest = Math.max(0, ...lines.flat().map(Number)) * 1.1;
    // The caption repeats the current values as text.
    const picture = shape("svg", { viewBox: `0 0 ${WIDTH} ${HEIGHT}`, "aria-hidden": "true" });
    for (const share of [0, 0.5, 1]) {
      const y = BOTTOM - share * (BOTTOM - TOP);
      const label = highest > 0 || share === 0 ? this.format(share * highest) : "";
      picture.append(
        shape("line", { x1: LEFT, x2: WIDTH, y1: y, y2: y }),
        shape("text", { x: LEFT - 6, y: y + 4, "text-anchor": "end" }, label));
    }
    picture.append(
      shape("text", { x: LEFT, y: HEIGHT - 4 }, "5 min ago"),
      shape("text", { x: WIDTH, y: HEIGHT - 4, "text-anchor": "end" }, "now"));
    const legend = lines.map((values, line) => {
      /** @type {number[][][]} */
      const stretches = [[]];
      values.forEach((value, i) => {
        const x = WIDTH - (ages[i] / WINDOW_MS) * (WIDTH - LEFT);
        if (value === null || x < LEFT) stretches.unshift([]);
        else stretches[0].push([x, BOTTOM - (value / (highest || 1)) * (BOTTOM - TOP)]);
      });
      // Repeating the first point makes a single one visible.
      picture.append(...stretches.filter((points) => points.length > 0).map((points) =>
        shape("polyline", { class: `series-${line}`, points: [points[0], ...points].join(" ") })));
      const last = values[values.length - 1];
      return make("span", `series-${line}`, this.names[line], " ", typeof last === "number" ? this.format(last) : "–");
    });
    this.element.replaceChildren(make("figcaption", "", make("strong", "", this.title), ...legend), picture);
  }
}
