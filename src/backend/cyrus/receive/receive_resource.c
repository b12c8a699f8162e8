/* receive_resource.c - APPLY XRESOURCE, by which `roost restore` adds a missing resource to an existing collection. */
#include "receiver_private.h"

#include "imported_resource.h"

static struct shard *shard_of_receiver(const struct receiver *r)
{
	struct shard *shard = r->backend->shards;

	while (shard->loop != r->loop)
		shard++;
	return shard;
}

bool receive_resource(struct receiver *r, const struct csync_value *arg)
{
	const struct spooled *sent = spool_find(&r->spool, csync_get_text(arg, "GUID"));
	struct mail_task task = { 0 };
	struct bytes name, message;
	struct mail_error e;
	uint64_t date;
	bool ok, is_added;

	if (!receive_name(r, csync_get_text(arg, "MBOXNAME"), &name))
		return false;
	if (sent == NULL || !csync_get_number(arg, "INTERNALDATE", INT64_MAX, &date))
		return receiver_refuse(r, NO_BAD,
		                       "XRESOURCE needs an INTERNALDATE, and the GUID of a message that was sent");
	if (!spool_read(&r->spool, sent, &r->arena, &message, &e.why))
		return receiver_refuse(r, NO_FAILED, "%s", e.why.what);
	store_view_close(&r->view);
	mail_task_init(&task, shard_of_receiver(r), BYTES_LIT(""), "restore", "");
	ok = imported_resource_add(&task, name, message, (int64_t)date, &is_added, &e);
	mail_task_fini(&task);
	if (!ok)
		return receiver_refuse(r, NO_FAILED, "%.*s: %s", BYTES_FMT(name), e.why.what);
	if (is_added)
		head_say(r, "XRESOURCE", BYTES_LIT("ADDED"));
	return true;
}
