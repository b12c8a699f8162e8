layer_sources += files(
  'kv.c',
  'kv_boot.c',
  'kv_check.c',
  'kv_copy.c',
  'kv_damage.c',
  'kv_open.c',
  'kv_reserve.c',
)
layer_deps = [dep_lmdb]
