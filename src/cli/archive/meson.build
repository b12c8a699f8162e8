layer_sources += files(
  'archive_relabel.c',
  'cmd_adopt_storage.c',
  'cmd_archive.c',
  'cmd_archive_recall.c',
  'cmd_archive_setup.c',
  'known_damage.c',
  'storage_guard.c',
)
