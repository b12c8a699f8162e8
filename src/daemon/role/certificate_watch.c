/* certificate_watch.c - polls the files of the certificates. inotify would miss a change of a link on the way to them.
 */
#include "certificate_watch.h"

#include <dirent.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <xxhash.h>

#include "log.h"
#include "permit_watch.h"
#include "reload.h"

#define STEPS_BETWEEN_POLLS (30 / TRAFFIC_STEP_S)

static struct {
	uint64_t loaded, seen; /* stamps of all files */
	unsigned steps;
	loop_fn *reload_public;
} certificate_watch;

static uint64_t stamp_of_pem(const char *path)
{
	struct stat st;

	if (path == NULL || stat(path, &st) != 0)
		return 0;
	const uint64_t facts[] = { st.st_ino, (uint64_t)st.st_size, (uint64_t)st.st_ctim.tv_sec,
		                   (uint64_t)st.st_ctim.tv_nsec };

	return XXH3_64bits(facts, sizeof(facts));
}

static uint64_t stamp_of_public_dir(const char *path)
{
	DIR *dir = path != NULL ? opendir(path) : NULL;
	char file[PATH_MAX];
	uint64_t sum = 0;

	if (dir == NULL)
		return 0;
	for (const struct dirent *e; (e = readdir(dir)) != NULL;) {
		if (e->d_name[0] == '.')
			continue;
		(void)snprintf(file, sizeof(file), "%s/%s/fullchain.pem", path, e->d_name);
		sum += stamp_of_pem(file);
		(void)snprintf(file, sizeof(file), "%s/%s/privkey.pem", path, e->d_name);
		sum += stamp_of_pem(file);
	}
	(void)closedir(dir);
	return sum;
}

static uint64_t stamp_of_certificates(const struct role *r)
{
	static const char *const keys[] = { "tls_server_cert", "tls_server_key", "tls_client_ca_file",
		                            "tls_login_ca_file", "cyrus_ca_file" };
	uint64_t sum = r->class->kind == ROSTER_FRONTEND
	                       ? stamp_of_public_dir(config_string(r->config, "tls_public_dir"))
	                       : 0;

	for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++)
		sum += stamp_of_pem(config_string(r->config, keys[i]));
	return sum;
}

static void load_changed_certificates(const struct role *r)
{
	const struct reload reload = {
		.config = r->config, .server = r->tls_server, .client = r->tls_client, .cyrus = r->tls_cyrus
	};
	struct fault why;

	if (reload_tls(&reload, &why))
		log_event(LOG_INFO, "tls.files.reloaded");
	else
		log_event(LOG_WARNING, "tls.files.refused", LOG_FAULT(&why));
	permit_watches_check_all();
	if (certificate_watch.reload_public != NULL)
		certificate_watch.reload_public(r->arg);
}

void certificate_watch_reset(const struct role *r)
{
	certificate_watch.loaded = certificate_watch.seen = stamp_of_certificates(r);
}

/* A certificate and its key may be written one after the other, so they must stay unchanged for one step. */
void certificate_watch_step(const struct role *r)
{
	const uint64_t before = certificate_watch.seen;

	if (before == certificate_watch.loaded && ++certificate_watch.steps % STEPS_BETWEEN_POLLS != 0)
		return;
	certificate_watch.seen = stamp_of_certificates(r);
	if (certificate_watch.seen == before && before != certificate_watch.loaded) {
		certificate_watch.loaded = before;
		load_changed_certificates(r);
	}
}

void certificate_watch_on_change(loop_fn *reload)
{
	certificate_watch.reload_public = reload;
}
