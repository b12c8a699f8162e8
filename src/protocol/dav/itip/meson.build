layer_sources += files(
  'itip.c',
  'itip_attendee.c',
  'itip_edit.c',
  'itip_event.c',
  'itip_history.c',
  'itip_invite.c',
  'itip_message.c',
  'itip_organizer.c',
  'itip_reply.c',
  'itip_request.c',
  'schedule_job.c',
)
