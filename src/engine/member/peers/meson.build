layer_sources += files(
  'clock_exchange.c',
  'copy_pace.c',
  'copy_rate.c',
  'entry_stream.c',
  'format_level.c',
  'full_replica.c',
  'link.c',
  'link_login.c',
  'links.c',
  'process_end.c',
  'seen_disks.c',
)
