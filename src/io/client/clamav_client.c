/* clamav_client.c - the commands VERSION and INSTREAM of clamd(8). Each needs a connection of its own.
 *
 * The scanned text is no test virus, because ClamAV would log it, and run the operator's VirusEvent. */
#include "clamav_client.h"

#include <string.h>
#include <time.h>

#include "client_stream.h"
#include "clock.h"

#define CLAMAV_MAX_REPLY 512
/* One chunk and an empty one, each after its length. */
#define CLAMAV_SCAN_COMMAND "nINSTREAM\n\0\0\0\20A harmless text.\0\0\0\0"

/* REPLY gets one line without its end, and a NUL. */
static bool ask_clamav(const struct clamav_request *r, uint64_t deadline_ms, struct bytes command, struct buffer *reply,
                       struct fault *why)
{
	const struct client_stream_options options = { .socket_path = r->socket_path,
		                                       .scheme = "http",
		                                       .address = "localhost:80",
		                                       .is_plain = true,
		                                       .open_timeout_ms = r->timeout_ms,
		                                       .idle_timeout_ms = r->timeout_ms,
		                                       .is_cancelled = r->is_cancelled,
		                                       .arg = r->arg };
	struct client_stream *s = client_stream_new(&options);
	bool ok;

	buffer_clear(reply);
	client_stream_set_deadline(s, deadline_ms);
	ok = client_stream_write(s, command, NULL) && client_stream_read_line(s, CLAMAV_MAX_REPLY, reply, NULL);
	if (ok)
		reply->p[reply->n - 1] = '\0';
	else
		(void)fault_set(why, FAULT_TRANSIENT, "%s", client_stream_error(s));
	client_stream_free(&s);
	return ok;
}

/* VERSION is such as "ClamAV 1.4.3/27800/Mon Oct 20 08:30:00 2025", in local time. */
static bool read_signature_time(const char *version, int64_t *published_s_r, struct fault *why)
{
	const char *slash = strrchr(version, '/');
	struct tm published = { .tm_isdst = -1 };

	if (!bytes_starts(bytes_of(version), BYTES_LIT("ClamAV ")))
		return fault_set(why, FAULT_TRANSIENT, "its reply is not that of ClamAV");
	if (slash == NULL || strptime(slash + 1, "%a %b %d %H:%M:%S %Y", &published) == NULL)
		return fault_set(why, FAULT_TRANSIENT, "it has no signatures");
	*published_s_r = mktime(&published);
	return true;
}

static bool run_clamav_check(const struct clamav_request *r, struct buffer *reply, int64_t *published_s_r,
                             struct fault *why)
{
	const uint64_t deadline_ms = clock_mono_ms() + r->timeout_ms;

	if (!ask_clamav(r, deadline_ms, BYTES_LIT("nVERSION\n"), reply, why))
		return false;
	if (!read_signature_time((const char *)reply->p, published_s_r, why))
		return false;
	if (!ask_clamav(r, deadline_ms, BYTES_LIT(CLAMAV_SCAN_COMMAND), reply, why))
		return false;
	if (strcmp((const char *)reply->p, "stream: OK") != 0)
		return fault_set(why, FAULT_TRANSIENT, "it answers a scan with \"%.100s\"", (const char *)reply->p);
	return true;
}

bool clamav_check(const struct clamav_request *r, int64_t *published_s_r, struct fault *why)
{
	struct buffer reply = { 0 };
	const bool ok = run_clamav_check(r, &reply, published_s_r, why);

	buffer_fini(&reply);
	return ok;
}
