layer_sources += files(
  'dav_manage.c',
  'manage_import.c',
  'manage_list.c',
)
