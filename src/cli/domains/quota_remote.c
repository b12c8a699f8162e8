/* quota_remote.c - one connection to each master that is needed. */
#include "quota_remote.h"

#include <stdlib.h>

#include "alloc.h"
#include "imap_admin.h"
#include "imap_writer.h"
#include "names.h"
#include "quota.h"
#include "quota_size.h"
#include "words.h"

struct quota_master {
	struct imap_client *client; /* NULL: it has failed, with FAILURE */
	struct fault failure;
	struct names names;
};

void quota_figures_clear(struct quota_figures *f)
{
	for (size_t i = 0; i < QUOTA_ALL_RESOURCES; i++)
		f->used[i] = f->limit[i] = QUOTA_NONE;
}

bool quota_remote_open(struct quota_remote *r, const struct config *config, struct fault *why)
{
	*r = (struct quota_remote){ .config = config };
	return cluster_read(config, &r->cluster, why);
}

void quota_remote_close(struct quota_remote *r)
{
	struct map_iter it = { 0 };
	struct bytes server;
	void *m;

	while (map_next(&r->masters, &it, &server, &m)) {
		imap_client_free(&((struct quota_master *)m)->client);
		free(m);
	}
	map_fini(&r->masters);
	cluster_fini(&r->cluster);
}

static struct quota_master *connect_master(struct quota_remote *r, struct bytes server)
{
	const struct services *at = cluster_connected_master(&r->cluster, server);
	struct quota_master *m = must_calloc(1, sizeof(*m));

	m->names = names_of(r->config, BYTES_NONE, true);
	if (at == NULL)
		(void)fault_set(&m->failure, FAULT_TRANSIENT, "%.*s is down, or is not a Roost server",
		                BYTES_FMT(server));
	else
		m->client = imap_admin_open(r->config, at, &m->names, &m->failure);
	(void)map_put(&r->masters, server, m);
	return m;
}

/* * QUOTA root (STORAGE 12 1048576 MESSAGE 3 100000) */
static void read_figures(void *arg, struct bytes line)
{
	struct quota_figures *f = arg;
	struct bytes list = bytes_from(line, bytes_rfind(line, '(') + 1), resource, used, limit;

	if (!bytes_starts(line, BYTES_LIT("* QUOTA ")))
		return;
	list = bytes_sub(list, 0, bytes_find(list, ')'));
	while (words_next(&list, &resource) && words_next(&list, &used) && words_next(&list, &limit)) {
		for (size_t i = 0; i < QUOTA_ALL_RESOURCES; i++) {
			if (bytes_equal_str(resource, quota_resource_names[i])) {
				(void)bytes_to_u64(used, UINT64_MAX, &f->used[i]);
				(void)bytes_to_u64(limit, UINT64_MAX, &f->limit[i]);
			}
		}
	}
}

/* LIMITS is NULL for GETQUOTA. */
static bool run_quota_command(struct quota_remote *r, struct bytes server, struct bytes root,
                              const struct bytes *limits, struct quota_figures *f_r, struct fault *why)
{
	struct quota_master *m = map_get(&r->masters, server);
	struct buffer command = { 0 }, name = { 0 };
	bool ok;

	m = m != NULL ? m : connect_master(r, server);
	if (m->client == NULL) {
		*why = m->failure;
		return false;
	}
	names_to_external(&m->names, root, &name);
	buffer_add_str(&command, limits != NULL ? "SETQUOTA " : "GETQUOTA ");
	imap_write_string(&command, buffer_bytes(&name), true);
	if (limits != NULL)
		buffer_addf(&command, " (%.*s)", BYTES_FMT(*limits));
	quota_figures_clear(f_r);
	ok = imap_client_run(m->client, buffer_bytes(&command), read_figures, f_r, why);
	if (!ok && !imap_client_is_done(m->client)) {
		m->failure = *why;
		imap_client_free(&m->client);
	} else if (!ok && limits == NULL) {
		ok = why->code == IMAP_ERROR_NONEXISTENT;
	}
	buffer_fini(&command);
	buffer_fini(&name);
	return ok;
}

bool quota_remote_get(struct quota_remote *r, struct bytes server, struct bytes root, struct quota_figures *f_r,
                      struct fault *why)
{
	return run_quota_command(r, server, root, NULL, f_r, why);
}

bool quota_remote_set(struct quota_remote *r, struct bytes server, struct bytes root, struct quota_figures *f,
                      struct fault *why)
{
	struct buffer list = { 0 };
	struct bytes limits;
	bool ok;

	for (size_t i = 0; i < QUOTA_ALL_RESOURCES; i++) {
		if (f->limit[i] != QUOTA_NONE)
			buffer_addf(&list, "%s%s %llu", list.n > 0 ? " " : "", quota_resource_names[i],
			            (unsigned long long)f->limit[i]);
	}
	limits = buffer_bytes(&list);
	ok = run_quota_command(r, server, root, &limits, f, why);
	buffer_fini(&list);
	return ok;
}
