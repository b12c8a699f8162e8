/* drained_servers.c - the records of servers in the directory's registry. */
#include "drained_servers.h"

#include "drained.h"
#include "registry_remote.h"

static bool run_if_kept(const struct config *config, registry_update_fn *fn, void *arg, bool *is_old_r,
                        struct fault *why)
{
	struct registry_remote *r = registry_remote_open(config, is_old_r, why);
	const bool ok = r != NULL && registry_remote_run(r, fn, arg, why);

	registry_remote_close(&r);
	return ok;
}

static bool add_if_drained(void *arg, struct bytes name, const json_t *record)
{
	struct buffer *names = arg;

	if (registry_flag(record, "drained"))
		buffer_addf(names, "%s%.*s", names->n > 0 ? " " : "", BYTES_FMT(name));
	return true;
}

static bool list_drained(void *arg, struct registry_txn *t, struct fault *why)
{
	(void)why;
	buffer_clear(arg);
	registry_list(t, SERVER_RECORDS, BYTES_NONE, BYTES_NONE, add_if_drained, arg);
	return true;
}

bool drained_servers_read(const struct config *config, struct buffer *names, struct fault *why)
{
	bool is_old = false;

	return run_if_kept(config, list_drained, names, &is_old, why) || is_old;
}

struct drain_mark {
	const char *server;
	bool is_drained;
};

static bool write_drain_mark(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct drain_mark *mark = arg;

	(void)why;
	server_set_drained(t, bytes_of(mark->server), mark->is_drained);
	return true;
}

bool drained_servers_set(const struct config *config, const char *server, bool is_drained, bool *is_old_r,
                         struct fault *why)
{
	*is_old_r = false;
	return run_if_kept(config, write_drain_mark, &(struct drain_mark){ server, is_drained }, is_old_r, why);
}
