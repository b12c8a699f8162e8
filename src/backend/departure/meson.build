layer_sources += files(
  'move_departure.c',
  'move_marker.c',
  'move_partition.c',
  'move_record.c',
  'move_source.c',
)
