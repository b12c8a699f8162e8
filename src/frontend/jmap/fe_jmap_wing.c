/* fe_jmap_wing.c - the row by which JMAP plugs into a frontend. A login process only creates the VAPID key. */
#include "fe_call.h"
#include "fe_jmap_service.h"
#include "fe_push.h"
#include "fe_web.h"

static bool begin_jmap(struct frontend *fe, struct fault *why)
{
	fe->push = fe_push_new(fe);
	return true;
}

static void close_jmap(struct frontend *fe)
{
	fe_push_free(&fe->push);
}

static const struct web_mount jmap_mounts[] = {
	{ WEB_USERS, "/.well-known/jmap", fe_jmap_serve_session },
	{ WEB_USERS, "/jmap/session", fe_jmap_serve_session },
	{ WEB_USERS | WEB_READS_BODY, "/jmap/api", fe_jmap_serve_api },
	{ WEB_USERS | WEB_READS_BODY, "/jmap/upload/*", fe_jmap_serve_upload },
	{ WEB_USERS, "/jmap/download/*", fe_jmap_serve_download },
	{ WEB_USERS, "/jmap/eventsource", fe_push_serve_event_source },
	{ WEB_USERS, FE_WEBSOCKET_PATH, fe_push_serve_websocket },
	{ WEB_USERS, FE_JMAP_TICKET_PATH, fe_jmap_serve_ticket },
	{ 0 },
};

const struct fe_part fe_jmap_wing = {
	.processes = FE_IN_BOTH,
	FE_NEEDS(&fe_calls_part),
	FE_JOBS(&fe_vapid_job),
	.mounts = jmap_mounts,
	.begin = begin_jmap,
	.close = close_jmap,
	.end_shard = fe_push_end_shard,
	.has_jmap_account = fe_jmap_has_account,
	.add_jmap_url = fe_jmap_add_session_url,
};
