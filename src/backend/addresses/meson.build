layer_sources += files(
  'directory_find.c',
  'lists.c',
  'own_address.c',
)
