/* clamav_client.h - checks that ClamAV's daemon works. Only Rspamd sends it mail. */
#ifndef ROOST_CLAMAV_CLIENT_H
#define ROOST_CLAMAV_CLIENT_H

#include <stdint.h>

#include "fault.h"

struct clamav_request {
	const char *socket_path;
	uint64_t timeout_ms;             /* for the complete check */
	bool (*is_cancelled)(void *arg); /* as of a client_stream; may be NULL */
	void *arg;
};

/* Whether the daemon has loaded its signatures, and scans a harmless text. *PUBLISHED_S_R gets the time at which the
 * newest signatures were published, unless it has none. This blocks. Any thread. */
bool clamav_check(const struct clamav_request *r, int64_t *published_s_r, struct fault *why);

#endif
