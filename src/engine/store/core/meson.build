layer_sources += files(
  'store_digest.c',
  'store_entry.c',
  'store_follow.c',
  'store_gap.c',
  'store_index.c',
  'store_level.c',
  'store_repair.c',
  'store_restored.c',
  'store_room.c',
  'store_state.c',
  'store_term.c',
)
