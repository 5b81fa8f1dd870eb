// Draws a comparison as an SVG file that needs no script and no font of its own.
#include <algorithm>
#include <array>
#include <boost/algorithm/string/replace.hpp>
#include <sstream>

#include "compaction/comparison.hpp"
#include "kvhost/size_text.hpp"
#include "text.hpp"

namespace kvhost::kvctl {
namespace {

constexpr int kPlotLeft = 90;
constexpr int kPlotWidth = 760;
constexpr int kPlotHeight = 220;
constexpr int kChartHeight = kPlotHeight + 70;
constexpr int kLineHeight = 20;
constexpr int kTicks = 4;

void draw_text(std::ostream& svg, int x, int y, const char* anchor, const std::string& text) {
  std::string safe = one_line(text);
  boost::replace_all(safe, "&", "&amp;");
  boost::replace_all(safe, "<", "&lt;");
  boost::replace_all(safe, ">", "&gt;");
  svg << "<text x='" << x << "' y='" << y << "' text-anchor='" << anchor << "'>" << safe
      << "</text>\n";
}

// Starts a line, whose points the caller writes before it closes the element.
std::ostream& begin_line(std::ostream& svg, std::size_t policy) {
  // Okabe and Ito's colors, which remain distinct with color blindness.
  constexpr std::array<const char*, 6> kColors = {"#0072b2", "#d55e00", "#009e73",
                                                  "#cc79a7", "#e69f00", "#56b4e9"};
  svg << "<polyline fill='none' stroke-width='1.5' stroke='" << kColors[policy % kColors.size()];
  if (policy >= kColors.size()) svg << "' stroke-dasharray='" << 3 * (policy / kColors.size());
  return svg << "' points='";
}

void draw_chart(std::ostream& svg, const Comparison& comparison, int top, const char* title,
                uint64_t TrialSample::*amount) {
  uint64_t most = 1;
  uint64_t last_ms = 1;
  for (const ComparedPolicy& policy : comparison.policies) {
    for (const TrialSample& sample : policy.measured.value_or(Measurement()).series) {
      most = std::max(most, sample.*amount);
      last_ms = std::max(last_ms, sample.time_ms);
    }
  }
  const int bottom = top + kPlotHeight;
  draw_text(svg, kPlotLeft, top - 12, "start", title);
  for (int tick = 0; tick <= kTicks; ++tick) {
    const int y = bottom - tick * kPlotHeight / kTicks;
    const auto share = static_cast<uint64_t>(tick);
    svg << "<path stroke='#ddd' d='M" << kPlotLeft << ' ' << y << 'h' << kPlotWidth << "'/>\n";
    draw_text(svg, kPlotLeft - 8, y + 4, "end", rounded_size_text(most * share / kTicks));
    draw_text(svg, kPlotLeft + tick * kPlotWidth / kTicks, bottom + 18, "middle",
              rounded_time_text(last_ms * share / kTicks));
  }
  for (std::size_t i = 0; i < comparison.policies.size(); ++i) {
    const std::optional<Measurement>& measured = comparison.policies[i].measured;
    if (!measured) continue;
    begin_line(svg, i);
    for (const TrialSample& sample : measured->series) {
      svg << kPlotLeft + sample.time_ms * kPlotWidth / last_ms << ','
          << static_cast<uint64_t>(bottom) - sample.*amount * kPlotHeight / most << ' ';
    }
    svg << "'/>\n";
  }
}

}  // namespace

std::string comparison_svg(const Comparison& comparison) {
  const int width = kPlotLeft + kPlotWidth + 50;
  const int legend_top = 60 + 2 * kChartHeight;
  const int height = legend_top + kLineHeight * static_cast<int>(comparison.policies.size());
  std::ostringstream svg;
  svg << "<svg xmlns='http://www.w3.org/2000/svg' width='" << width << "' height='" << height
      << "' font-family='sans-serif' font-size='12'>\n"
      << "<rect width='100%' height='100%' fill='white'/>\n";
  draw_text(svg, 10, 22, "start", comparison.workload);
  draw_chart(svg, comparison, 70, "Space, including running merges", &TrialSample::peak_bytes);
  draw_chart(svg, comparison, 70 + kChartHeight, "Bytes written", &TrialSample::written_bytes);
  for (std::size_t i = 0; i < comparison.policies.size(); ++i) {
    const ComparedPolicy& policy = comparison.policies[i];
    const int y = legend_top + kLineHeight * static_cast<int>(i);
    begin_line(svg, i) << kPlotLeft << ',' << y << ' ' << kPlotLeft + 30 << ',' << y << "'/>\n";
    draw_text(svg, kPlotLeft + 38, y + 4, "start",
              policy.label + (policy.measured ? "" : " (failed)"));
  }
  svg << "</svg>\n";
  return svg.str();
}

}  // namespace kvhost::kvctl
