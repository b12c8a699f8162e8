layer_sources += files(
  'kv.c',
  'kv_boot.c',
  'kv_cache.c',
  'kv_check.c',
  'kv_convert.c',
  'kv_create.c',
  'kv_copy.c',
  'kv_damage.c',
  'kv_erase.c',
  'kv_free.c',
  'kv_open.c',
  'kv_probe.c',
  'kv_reserve.c',
  'kv_temporary.c',
  'kv_verify.c',
)
layer_deps = [dep_lmdb, dep_xxhash]
