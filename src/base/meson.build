layer_sources += files(
  'alloc.c',
  'arena.c',
  'arena_grow.c',
  'backoff.c',
  'buffer.c',
  'bytes.c',
  'civil_date.c',
  'clock.c',
  'cursor.c',
  'cyrus_ids.c',
  'ending.c',
  'fault.c',
  'file.c',
  'liveness.c',
  'mailbox_type.c',
  'map.c',
  'pace.c',
  'radix.c',
  'services.c',
  'thread.c',
  'user_name.c',
  'utc.c',
  'writers.c',
)
layer_sources += configure_file(
  input: 'version.c.in', output: 'version.c', configuration: { 'VERSION': meson.project_version() })
layer_dirs = ['config', 'log', 'metrics', 'text']
