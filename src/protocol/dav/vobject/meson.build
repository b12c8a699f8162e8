layer_sources += files(
  'text_match.c',
  'vobject.c',
  'vobject_file.c',
  'vobject_read.c',
  'vobject_version.c',
  'vobject_write.c',
)
