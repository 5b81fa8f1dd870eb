// A line chart of the last two minutes.
import { make } from "./dom.js";

const WINDOW_MS = 120000;
const [WIDTH, HEIGHT, LEFT, TOP, BOTTOM] = [560, 170, 70, 8, 150];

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
    /** @type {{time: number, values: number[]}[]} */
    this.points = [];
    this.element = make("figure", "");
    this.draw(0);
  }

  /** @param {number} time @param {number[]} values */
  add(time, values) {
    this.points = [...this.points.filter((point) => time - point.time <= WINDOW_MS), { time, values }];
    this.draw(time);
  }

  /** @param {number} now */
  draw(now) {
    const highest = Math.max(0, ...this.points.flatMap((point) => point.values)) * 1.1;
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
      shape("text", { x: LEFT, y: HEIGHT - 4 }, "2 min ago"),
      shape("text", { x: WIDTH, y: HEIGHT - 4, "text-anchor": "end" }, "now"));
    const last = this.points[this.points.length - 1];
    const legend = this.names.map((name, i) => {
      const points = this.points.map(({ time, values }) => [
        WIDTH - ((now - time) / WINDOW_MS) * (WIDTH - LEFT),
        BOTTOM - (values[i] / (highest || 1)) * (BOTTOM - TOP)]);
      picture.append(shape("polyline", { class: `series-${i}`, points: points.join(" ") }));
      return make("span", `series-${i}`, `${name} ${last ? this.format(last.values[i]) : "…"}`);
    });
    this.element.replaceChildren(make("figcaption", "", make("strong", "", this.title), ...legend), picture);
  }
}
