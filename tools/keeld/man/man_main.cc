// Writes the manual page keeld(8) to standard output. The build runs this, so that the page matches keeld's flags.

#include <iostream>

#include "absl/strings/str_cat.h"
#include "base/roff.h"
#include "base/string_view.h"
#include "base/version.h"
#include "tools/keeld/flag_table.h"

namespace keel::keeld {
namespace {

constexpr char kOpening[] = R"(.SH NAME
keeld \- a member of a Keel cluster
.SH SYNOPSIS
.B keeld
[\fIFLAGS\fR]
.br
.B keeld \-\-config\-file
\fIFILE\fR
.br
.B keeld \-\-check
[\fIFLAGS\fR]
.SH DESCRIPTION
Keel is a distributed key\-value coordination store that speaks the etcd v3 protocol. Without flags
.B keeld
is a store of one member in ./default.keel, with clients on port 2379 and other members on port 2380.
.PP
SIGTERM ends it: a leader hands its office over first, so that clients hardly notice. It may be killed at any time
without a loss of what was acknowledged.
.PP
With
.B \-\-check
it starts nothing and changes nothing, and says what a start with these flags would refuse: settings that do not fit
together, certificates that cannot be used, data of a newer version. It does not look for damage.
The member may run meanwhile.
.SH OPTIONS
Every flag may also come from the environment as ETCD_NAME, and, without its dashes, from the file named by
.BR \-\-config\-file ,
which replaces all others.
)";

constexpr char kClosing[] = R"(.SH FILES
.TP
.I /etc/keel/keeld.yaml
What the service of the Debian package is started with.
.TP
.I /var/lib/keel
Where it keeps its data.
.SH EXIT STATUS
.TP
.B 0
The member was removed from its cluster, or
.B \-\-check
found nothing.
.TP
.B 1
It could not start, or could not go on; the last line of the log says why. Or what
.B \-\-check
found.
.TP
.B 2
The command line cannot be understood.
.SH SEE ALSO
.BR keelctl (1)
)";

std::string ManPage() {
  std::string page = absl::StrCat(".TH KEELD 8 \"\" \"Keel ", kVersion, "\" \"Keel\"\n", kOpening);
  for (const Flag& flag : FlagTable()) {
    if (flag.help.empty()) continue;
    absl::StrAppend(&page, ".TP\n\\fB", RoffText(absl::StrCat("--", ToAbsl(flag.name))), "\\fR");
    if (!flag.default_text.empty()) absl::StrAppend(&page, " (", RoffText(flag.default_text), ")");
    absl::StrAppend(&page, "\n", RoffText(flag.help), "\n");
  }
  return absl::StrCat(page, kClosing);
}

}  // namespace
}  // namespace keel::keeld

int main() {
  std::cout << keel::keeld::ManPage();
  return std::cout.flush() ? 0 : 1;
}
