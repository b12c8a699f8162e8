/* receive_resource.c - APPLY XRESOURCE, by which `roost restore` adds a missing resource to an existing collection. */
#include "receiver_private.h"

#include "backend_wing.h"
#include "mail_task.h"

static struct shard *shard_of_receiver(const struct receiver *r)
{
	struct shard *shard = r->backend->shards;

	while (shard->loop != r->loop)
		shard++;
	return shard;
}

/* NULL: this program has no DAV. */
static const struct backend_wing *resource_wing(const struct receiver *r)
{
	BACKEND_WINGS_EACH (wing, r->backend, add_resource)
		return wing;
	return NULL;
}

bool receive_resource(struct receiver *r, const struct csync_value *arg)
{
	const struct spooled *sent = spool_find(&r->spool, csync_get_text(arg, "GUID"));
	const struct backend_wing *wing = resource_wing(r);
	struct mail_task task = { 0 };
	struct bytes name, message;
	struct mail_error e;
	uint64_t date;
	bool ok, is_added;

	if (wing == NULL)
		return receiver_refuse(r, NO_FAILED, "this server has no calendars and address books");
	if (!receive_name(r, csync_get_text(arg, "MBOXNAME"), &name))
		return false;
	if (sent == NULL || !csync_get_number(arg, "INTERNALDATE", INT64_MAX, &date))
		return receiver_refuse(r, NO_BAD,
		                       "XRESOURCE needs an INTERNALDATE, and the GUID of a message that was sent");
	if (!spool_read(&r->spool, sent, &r->arena, &message, &e.why))
		return receiver_refuse(r, NO_FAILED, "%s", e.why.what);
	store_view_close(&r->view);
	mail_task_init(&task, shard_of_receiver(r), BYTES_LIT(""), "restore", "");
	ok = wing->add_resource(&task, name, message, (int64_t)date, &is_added, &e);
	mail_task_fini(&task);
	if (!ok)
		return receiver_refuse(r, NO_FAILED, "%.*s: %s", BYTES_FMT(name), e.why.what);
	if (is_added)
		head_say(r, "XRESOURCE", BYTES_LIT("ADDED"));
	return true;
}
