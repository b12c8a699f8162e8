layer_sources += files(
  'import_closing.c',
  'import_groups.c',
  'import_readers.c',
  'import_rights.c',
  'import_settings.c',
  'import_shared.c',
  'import_uidls.c',
  'import_wishes.c',
)
