#include "tools/keelctl/progress_bar.h"

#include <sys/ioctl.h>
#include <unistd.h>

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "tools/keelctl/text.h"

namespace keel::ctl {
namespace {

constexpr int kCells = 30;
constexpr absl::Duration kPause = absl::Milliseconds(100);

std::string TimeLeftText(absl::Duration left) {
  if (left > absl::Hours(99)) return "";
  return absl::StrCat(
      ", ", absl::FormatDuration(absl::Ceil(left, left < absl::Minutes(10) ? absl::Seconds(1) : absl::Minutes(1))),
      " left");
}

// A line that wraps cannot be written over, so it must be shorter than the terminal.
int UsableColumns() {
  winsize size = {};
  return ioctl(STDERR_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_col > 0 ? size.ws_col - 1 : 200;
}

}  // namespace

ProgressBar::ProgressBar(std::ostream& err, std::string what)
    : ProgressBar(err, std::move(what), isatty(STDERR_FILENO) == 1) {}

ProgressBar::ProgressBar(std::ostream& err, std::string what, bool shown, const Clock* clock)
    : err_(err), what_(std::move(what)), shown_(shown), clock_(*clock) {}

ProgressBar::~ProgressBar() {
  if (width_ > 0) err_ << "\n" << std::flush;
}

void ProgressBar::SetStep(const std::string& what) {
  if (what == what_) return;
  what_ = what;
  begun_ = absl::InfiniteFuture();
  drawn_ = absl::InfinitePast();
}

void ProgressBar::ShowBytes(const std::string& what, uint64_t done, uint64_t total) {
  SetStep(what);
  std::string text = HumanSize(static_cast<int64_t>(done));
  if (total > 0) absl::StrAppend(&text, " of ", HumanSize(static_cast<int64_t>(total)));
  Show(static_cast<double>(done), static_cast<double>(total), text);
}

void ProgressBar::Show(double done, double total, const std::string& text) {
  const absl::Time now = clock_.Now();
  if (now < begun_ || done < done_) {
    begun_ = now;
    done_at_begin_ = done;
  }
  done_ = done;
  if (!shown_ || (now - drawn_ < kPause && (done < total || total <= 0))) return;
  drawn_ = now;
  std::string words = text;
  if (done_at_begin_ < done && done < total && now - begun_ >= absl::Seconds(1)) {
    words += TimeLeftText((now - begun_) * ((total - done) / (done - done_at_begin_)));
  }
  const int columns = UsableColumns();
  std::string line = what_;
  if (total > 0) {
    const double fraction = std::clamp(done / total, 0.0, 1.0);
    const int room =
        std::clamp(columns - static_cast<int>(what_.size() + sizeof(" [] 100%") + words.size()), 0, kCells);
    const int cells = static_cast<int>(fraction * room);
    absl::StrAppendFormat(&line, " [%s%s] %3d%%", std::string(static_cast<size_t>(cells), '#'),
                          std::string(static_cast<size_t>(room - cells), '.'), static_cast<int>(fraction * 100));
  }
  line = absl::StrCat(line, " ", words).substr(0, static_cast<size_t>(columns));
  const size_t width = line.size();
  if (width < width_) line.append(width_ - width, ' ');
  width_ = width;
  err_ << "\r" << line << std::flush;
}

}  // namespace keel::ctl
