layer_sources += files(
  'fe_imap_autocreate.c',
  'fe_imap_copy.c',
  'fe_imap_esearch.c',
  'fe_imap_event_script.c',
  'fe_imap_metadata.c',
  'fe_imap_notify.c',
  'fe_imap_operation.c',
  'fe_imap_orphan.c',
  'fe_imap_replace.c',
  'fe_imap_replies.c',
  'fe_imap_retract.c',
  'fe_imap_url.c',
)
