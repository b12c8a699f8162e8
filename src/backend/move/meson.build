layer_sources += files(
  'kept_fetch.c',
  'kept_offers.c',
  'move_archive.c',
  'move_arrival.c',
  'move_leftovers.c',
  'move_purge.c',
  'move_removal.c',
  'move_reports.c',
  'move_target.c',
  'move_target_link.c',
  'salvage_forward.c',
  'salvage_route.c',
)
