/* intent_batch.c - a list of requests, and a count of those without an answer. */
#include "intent_batch.h"

static struct batch_item *add_item(struct intent_batch *batch, size_t partition)
{
	struct batch_item *item = arena_zalloc(&batch->arena, sizeof(*item));

	item->partition = partition;
	*(batch->last == NULL ? &batch->first : &batch->last->next) = item;
	batch->last = item;
	batch->count++;
	return item;
}

struct intent *intent_batch_add(struct intent_batch *batch, size_t partition, enum intent_op op)
{
	struct batch_item *item = add_item(batch, partition);

	item->intent.op = op;
	return &item->intent;
}

void intent_batch_add_attribute(struct intent_batch *batch, size_t partition, mailbox_id_t mailbox,
                                struct attribute_change change)
{
	struct attribute_change *copy = arena_alloc(&batch->arena, sizeof(*copy));

	*copy = change;
	intent_batch_add(batch, partition, INTENT_ATTRIBUTE)->attribute = (struct intent_attribute){
		.mailbox = mailbox, .is_of_mailbox = mailbox != 0, .changes = { .at = copy, .count = 1 }
	};
}

void intent_batch_add_command(struct intent_batch *batch, size_t partition, enum member_directory_verb verb,
                              struct bytes name, struct bytes acl)
{
	struct batch_item *item = add_item(batch, partition);

	item->command = arena_alloc(&batch->arena, sizeof(*item->command));
	*item->command = (struct member_directory_request){ .verb = verb,
		                                            .name = arena_copy(&batch->arena, name),
		                                            .acl = arena_copy(&batch->arena, acl),
		                                            .partition = partition };
}

static enum store_result result_of(const struct batch_item *item)
{
	const struct member_directory_request *command = item->command;

	if (command == NULL)
		return item->request.answer.result;
	if (command->outcome == MUPDATE_OUTCOME_OK)
		return STORE_OK;
	return command->outcome == MUPDATE_OUTCOME_NO && !command->is_not_master ? STORE_EXISTS : STORE_NOT_MASTER;
}

static void item_answered(void *arg)
{
	struct batch_item *item = arg;
	struct intent_batch *batch = item->batch;

	if (batch->result == STORE_OK)
		batch->result = result_of(item);
	if (--batch->open == 0)
		batch->done(batch->arg);
}

static void submit_item(struct batch_item *item, struct backend *b)
{
	if (item->command != NULL) {
		item->command->tenure = item->batch->tenure;
		item->command->done = item_answered;
		item->command->arg = item;
		backend_call_directory(b, item->command);
		return;
	}
	item->request = (struct member_request){ .tenure = item->batch->tenure,
		                                 .intent = &item->intent,
		                                 .arena = &item->answer,
		                                 .done = item_answered,
		                                 .arg = item };
	if (item->batch->is_of_move)
		backend_submit_moved(b, item->partition, &item->request);
	else if (item->partition == PARTITION_NONE)
		backend_submit(b, &item->request);
	else
		backend_submit_to(b, item->partition, &item->request);
}

void intent_batch_submit(struct intent_batch *batch, struct backend *b, loop_fn *done, void *arg)
{
	batch->done = done;
	batch->arg = arg;
	batch->open = batch->count;
	if (batch->count == 0)
		loop_post(loop_current(), done, arg);
	for (struct batch_item *item = batch->first; item != NULL; item = item->next) {
		item->batch = batch;
		submit_item(item, b);
	}
}

void intent_batch_fini(struct intent_batch *batch)
{
	for (struct batch_item *item = batch->first; item != NULL; item = item->next)
		arena_fini(&item->answer);
	arena_fini(&batch->arena);
	*batch = (struct intent_batch){ .count = 0 };
}
