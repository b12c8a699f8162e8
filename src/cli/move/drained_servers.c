/* drained_servers.c - the records of servers in the directory's registry. */
#include "drained_servers.h"

#include "drained.h"
#include "registry_remote.h"

static bool add_if_drained(void *arg, struct bytes name, const json_t *record)
{
	struct buffer *names = arg;

	if (json_get_flag(record, "drained"))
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
	return registry_remote_if_kept(config, list_drained, names, NULL, why);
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
	struct drain_mark mark = { server, is_drained };

	return registry_remote_if_kept(config, write_drain_mark, &mark, is_old_r, why) && !*is_old_r;
}
