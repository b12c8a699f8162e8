/* fe_dav_wing.c - the row by which CalDAV and CardDAV plug into a frontend. */
#include "dav_path.h"
#include "fe_call.h"
#include "fe_dav.h"
#include "fe_web.h"

/* RFC 6764 section 5. With 307 a client keeps its method and body, and without a host it keeps its credentials. */
static void redirect_to_dav(struct frontend *fe, struct http_exchange *x)
{
	if (!fe_dav_check_offered(fe, x, bytes_starts(http_request_of(x)->path, BYTES_LIT("/.well-known/caldav"))))
		return;
	if (fe_web_must_use_https(fe, x))
		fe_web_redirect_to_https_port(fe, x);
	else
		fe_web_redirect(x, BYTES_LIT(DAV_PREFIX "/"));
}

static bool serve_root_collection(struct frontend *fe, struct http_exchange *x)
{
	if (!config_switch(fe->config, "dav") ||
	    !bytes_has_word(BYTES_LIT("OPTIONS PROPFIND REPORT"), http_request_of(x)->method) ||
	    fe_web_must_use_https(fe, x))
		return false;
	fe_dav_serve(fe, x);
	return true;
}

static const struct web_mount dav_mounts[] = {
	{ WEB_USERS, "/.well-known/caldav*", redirect_to_dav },
	{ WEB_USERS, "/.well-known/carddav*", redirect_to_dav },
	{ WEB_USERS | WEB_SECRET_PATH, DAV_FEEDS "*", fe_dav_serve_feed },
	{ WEB_USERS | WEB_READS_BODY, DAV_PREFIX, fe_dav_serve },
	{ WEB_USERS | WEB_READS_BODY, DAV_PREFIX "/*", fe_dav_serve },
	{ 0 },
};

const struct fe_part fe_dav_wing = {
	.processes = FE_IN_FRONTEND,
	FE_NEEDS(&fe_calls_part),
	.mounts = dav_mounts,
	.serve_root = serve_root_collection,
};
