#pragma once

// A note (volume_note.h) is replaced durably, and therefore only every few seconds. Its tip is a file beside it that
// names the last committed entry. It is overwritten in place and never synced, so it shows what the member had
// acknowledged just before a crash of its process. Nothing here fails: without a tip the note counts by itself.

#include <cstdint>
#include <string>
#include "proto/joining.pb.h"
#include "server/member/config.h"
#include "server/member/start/volume_note.h"

namespace keel::server {

// Creates the member's tip if it has none.
void MakeNoteTip(const Config& config);

// Advances the note to its tip, if that is of the same start.
void AddNoteTip(VolumeNote* note);

class NoteTipWriter {
 public:
  // `started_at` is as in the note.
  NoteTipWriter(const Config& config, int64_t started_at);

  // The last entry of `newest` must be durable in the member's files. It does nothing if the tip has not been made.
  void Write(const joining::Ancestry::Term& newest) const;

 private:
  const std::string path_;
  const int64_t started_at_;
};

}  // namespace keel::server
