layer_sources += files(
  'journal.c',
  'journal_cut.c',
  'journal_open.c',
  'journal_pin.c',
  'journal_read.c',
  'journal_repair.c',
  'journal_room.c',
  'journal_verify.c',
  'segment.c',
  'segment_guard.c',
  'segment_scan.c',
  'sparse.c',
)
