/* path_viruses.c - checks ClamAV, and reports the age of its signatures. Old ones are not a failed part of the mail
 * path, because mail passes. */
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "clamav_client.h"
#include "clock.h"
#include "json.h"
#include "path_private.h"

bool path_scans_for_viruses(const struct config *c)
{
	return strcmp(config_string(c, "virus_scanner"), "none") != 0;
}

bool path_check_scanner_config(const struct config *c, struct fault *why)
{
	if (!path_scans_for_viruses(c) || config_is_set(c, "mail_programs_file"))
		return true;
	return config_fault(c, "virus_scanner", why, "needs the Postfix and Rspamd of `roost setup --domain`");
}

void path_check_clamav(struct path_check *c)
{
	const struct clamav_request request = {
		.socket_path = c->address, .timeout_ms = c->timeout_ms, .is_cancelled = path_is_stopping, .arg = c->path
	};
	struct fault why;

	if (!clamav_check(&request, &c->signatures_s, &why))
		(void)snprintf(c->why, sizeof(c->why), "%s", why.what);
}

void path_signatures_json(const struct path_round *r, struct buffer *to)
{
	if (r->signatures_s != 0)
		json_key_u64(to, "virus_signatures_age_s", (uint64_t)MAX(0, clock_wall_s() - r->signatures_s));
}
