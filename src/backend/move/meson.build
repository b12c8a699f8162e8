layer_sources += files(
  'kept_fetch.c',
  'move_gate.c',
  'move_leftovers.c',
  'move_partition.c',
  'move_purge.c',
  'move_record.c',
  'move_removal.c',
  'move_source.c',
  'move_target.c',
  'move_target_end.c',
  'salvage_forward.c',
  'salvage_route.c',
)
