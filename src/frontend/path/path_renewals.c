/* path_renewals.c - reads which public certificates this host has failed to renew. The frontend cannot read certbot's
 * log, so deploy-certificate keeps a file for each failure: a line with its kind, and a line with certbot's reason. */
#include <dirent.h>
#include <stdlib.h>

#include "file.h"
#include "json.h"
#include "path_private.h"

#define FAILURES_DIR ".failures"
#define MAX_FAILURE_SIZE 1024
#define MAX_REPORTED_FAILURES 20

/* The reason quotes the CA, which may quote any web server. */
static const char *printable_line(struct arena *a, struct bytes line)
{
	char *text = arena_alloc(a, line.n + 1);

	for (size_t i = 0; i < line.n; i++)
		text[i] = line.p[i] >= ' ' && line.p[i] <= '~' ? (char)line.p[i] : '?';
	text[line.n] = '\0';
	return text;
}

static void read_renewal_failure(struct path_round *r, const char *dir, const char *name)
{
	struct path_renewal *failure = &r->renewals[r->renewal_count];
	struct buffer text = { 0 };
	struct bytes rest;

	if (name[0] == '.' || !file_exists_in(dir, name))
		return;
	if (file_read_all(arena_printf(&r->arena, "%s/" FAILURES_DIR "/%s", dir, name), MAX_FAILURE_SIZE, &text, NULL,
	                  NULL)) {
		rest = buffer_bytes(&text);
		failure->name = printable_line(&r->arena, bytes_of(name));
		failure->kind = printable_line(&r->arena, bytes_cut(&rest, '\n'));
		failure->why = printable_line(&r->arena, bytes_trim(bytes_cut(&rest, '\n')));
		r->renewal_count++;
	}
	buffer_fini(&text);
}

void path_read_renewals(const struct mail_path *p, struct path_round *r)
{
	const char *dir = config_string(p->fe->config, "tls_public_dir");
	struct dirent **entries = NULL;
	int count;

	if (dir == NULL)
		return;
	count = scandir(arena_printf(&r->arena, "%s/" FAILURES_DIR, dir), &entries, NULL, alphasort);
	r->renewals = arena_array(&r->arena, MAX_REPORTED_FAILURES, sizeof(*r->renewals));
	for (int i = 0; i < count; i++) {
		if (r->renewal_count < MAX_REPORTED_FAILURES)
			read_renewal_failure(r, dir, entries[i]->d_name);
		free(entries[i]);
	}
	free(entries);
}

void path_renewals_json(const struct path_round *r, struct buffer *to)
{
	json_key(to, "failed_renewals");
	buffer_add_u8(to, '[');
	for (size_t i = 0; i < r->renewal_count; i++) {
		json_sep(to);
		buffer_add_u8(to, '{');
		json_key_string(to, "name", bytes_of(r->renewals[i].name));
		json_key_string(to, "kind", bytes_of(r->renewals[i].kind));
		json_key_string(to, "why", bytes_of(r->renewals[i].why));
		buffer_add_u8(to, '}');
	}
	buffer_add_u8(to, ']');
}
