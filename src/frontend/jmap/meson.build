layer_sources += files(
  'fe_jmap_api.c',
  'fe_jmap_copy.c',
  'fe_jmap_copy_objects.c',
  'fe_jmap_download.c',
  'fe_jmap_login.c',
  'fe_jmap_methods.c',
  'fe_jmap_request.c',
  'fe_jmap_session.c',
  'fe_jmap_ticket.c',
  'fe_jmap_upload.c',
  'fe_jmap_wing.c',
)
layer_dirs = ['push']
