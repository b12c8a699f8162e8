layer_sources += files(
  'bin_list.c',
  'bin_restore.c',
)
