layer_sources += files(
  'dav_condition.c',
  'dav_path.c',
  'dav_propstat.c',
  'dav_wire.c',
  'dav_xml.c',
  'xml_tree.c',
)
layer_dirs = ['ical', 'itip', 'vcard', 'vobject']
layer_deps = [dep_expat, loaded_dep_of['ical'], dep_jansson, dep_utf8proc, dep_xxhash]
