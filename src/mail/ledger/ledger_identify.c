/* ledger_identify.c - finds the emails of messages, and chooses the threads of new emails.
 *
 * Two emails are related if they have the same topic (mime_topic.h) and name a common Message-ID. The thread of an
 * email cannot change (RFC 8621 section 3), and the message that connects two others may be in the last folder. So new
 * messages wait in a *batch*, in memory and over several rounds if necessary, until all folders have been read. They
 * are then grouped into conversations by union-find, and each conversation gets its threads in the order of arrival.
 *
 * Earlier releases look up and log only keys of base subjects, so these are logged too. The state of the type
 * TOPIC_TYPE is the change up to which emails have the keys of their topics. Later emails are read again to add those.
 */
#include <stdlib.h>
#include <string.h>

#include "body_suspect.h"
#include "cyrus_ids.h"
#include "ledger_private.h"
#include "mime_envelope.h"
#include "mime_raw.h"
#include "mime_topic.h"
#include "threads.h"

#define MAX_THREAD_KEYS 16
#define TOPIC_TYPE "Topic"

/* The hashes of one Message-ID with the topic and with the base subject. They are usually equal. */
struct thread_key {
	uint64_t topic, subject;
};

struct batched_message {
	char id[EMAIL_ID_MAX];
	uint32_t folder, uid, keywords, size;
	uint32_t email;
	uint32_t group; /* an earlier message of its conversation, or itself */
	uint32_t key_count;
	struct thread_key *keys; /* its own (zero: it has none), the root's, and further ancestors' up to its parent */
	int64_t received;
	uint64_t cyrus_thread;
	bool is_present; /* the current round has seen it */
	bool is_counted; /* in the size of its thread, although its copy is not logged yet */
};

struct ledger_batch {
	struct batched_message *at;
	uint32_t count, next;     /* NEXT follows the one that was last found */
	struct hash_index places; /* folder and UID -> position + 1 */
	struct buffer topic, subject;
	struct arena arena;
};

void ledger_drop_batch(struct ledger_content *c)
{
	if (c->batch == NULL)
		return;
	free(c->batch->at);
	hash_index_fini(&c->batch->places);
	buffer_fini(&c->batch->topic);
	buffer_fini(&c->batch->subject);
	arena_fini(&c->batch->arena);
	free(c->batch);
	c->batch = NULL;
}

/* ---- reading messages ---- */

static uint64_t hash_with_message_id(struct buffer *text, struct bytes id)
{
	uint64_t hash;

	buffer_add_u8(text, '\0');
	buffer_add(text, id);
	hash = entry_hash(buffer_bytes(text));
	text->n -= id.n + 1;
	return hash;
}

static struct thread_key make_thread_key(struct ledger_batch *b, struct bytes id)
{
	const uint64_t topic = hash_with_message_id(&b->topic, id);
	const bool are_equal = bytes_equal(buffer_bytes(&b->topic), buffer_bytes(&b->subject));

	return (struct thread_key){ topic, are_equal ? topic : hash_with_message_id(&b->subject, id) };
}

/* Only the topic is read in the body's charset, because the base subject must be the one that earlier releases find. */
static void read_thread_subject(struct ledger_batch *b, struct bytes subject, struct bytes structure, struct arena *a)
{
	const struct bytes converted = mime_raw_by_structure(subject, structure, a);

	b->subject.n = b->topic.n = 0;
	(void)mime_base_subject(converted, &b->subject);
	mime_topic(buffer_bytes(&b->subject), &b->topic);
	if (converted.p != subject.p) {
		b->subject.n = 0;
		(void)mime_base_subject(subject, &b->subject);
	}
}

static void read_thread_keys(struct ledger_batch *b, struct bytes structure, struct batched_message *m)
{
	struct thread_key keys[MAX_THREAD_KEYS] = { 0 };
	struct bytes header, references = BYTES_NONE, id;
	struct envelope e = { 0 };
	struct arena a = { 0 };
	uint32_t count = 1;
	int64_t sent;

	(void)envelope_read(mime_blob_envelope(structure), ENVELOPE_IDS, &a, &e);
	read_thread_subject(b, e.subject, structure, &a);
	if (mime_blob_header(structure, &header, &sent))
		references = mime_field(header, "References");
	if (threads_next_id(&e.message_id, &id))
		keys[0] = make_thread_key(b, id);
	while (threads_next_id(&references, &id)) {
		if (count == MAX_THREAD_KEYS - 1)
			memmove(&keys[2], &keys[3], (--count - 2) * sizeof(keys[0]));
		keys[count++] = make_thread_key(b, id);
	}
	if (threads_next_id(&e.in_reply_to, &id))
		keys[count++] = make_thread_key(b, id);
	m->keys = memcpy(arena_alloc(&b->arena, count * sizeof(keys[0])), keys, count * sizeof(keys[0]));
	m->key_count = count;
	arena_fini(&a);
}

/* Each round meets the messages in nearly the same order. */
static struct batched_message *find_batched_message(struct ledger_batch *b, uint32_t folder, uint32_t uid)
{
	if (b->next < b->count && b->at[b->next].folder == folder && b->at[b->next].uid == uid)
		return &b->at[b->next++];
	b->next = hash_index_get(&b->places, (uint64_t)folder << 32 | uid);
	return b->next != 0 ? &b->at[b->next - 1] : NULL;
}

static bool add_batched_message(struct ledger_batch *b, struct store_view *v, const struct message *message,
                                struct batched_message *m, struct fault *why)
{
	struct bytes structure;
	struct cyrus_ids cyrus;
	struct body_scope scope;

	if (email_id_of(v, message, m->id, why) != STORE_OK ||
	    store_view_summary(v, message, &structure, why) != STORE_OK)
		return false;
	m->size = (uint32_t)message->size;
	m->received = message->internaldate;
	m->cyrus_thread = mime_blob_cyrus_ids(structure, &cyrus) ? cyrus.thread : 0;
	read_thread_keys(b, body_enter_message(&scope, v, message) ? structure : BYTES_NONE, m);
	body_leave(&scope);
	b->at = ledger_grow(b->at, b->count, sizeof(*b->at));
	b->at[b->count++] = *m;
	hash_index_put(&b->places, (uint64_t)m->folder << 32 | m->uid, b->count);
	return true;
}

bool ledger_add_to_batch(struct ledger_content *c, struct store_view *v, const struct message *message,
                         struct ledger_copy copy, size_t *budget, struct fault *why)
{
	struct batched_message *m;

	if (c->batch == NULL)
		c->batch = must_calloc(1, sizeof(*c->batch));
	m = find_batched_message(c->batch, copy.folder, copy.uid);
	if (m == NULL) {
		struct batched_message new = { .folder = copy.folder, .uid = copy.uid, .email = copy.email };

		if (!add_batched_message(c->batch, v, message, &new, why))
			return false;
		m = &c->batch->at[c->batch->count - 1];
		--*budget;
	}
	m->keywords = copy.keywords;
	m->is_present = true;
	return true;
}

void ledger_postpone_batch(struct ledger_content *c)
{
	for (uint32_t i = 0; c->batch != NULL && i < c->batch->count; i++)
		c->batch->at[i].is_present = false;
}

/* ---- choosing threads ---- */

static bool thread_has_room(const struct ledger_content *c, uint32_t thread)
{
	return thread != 0 && ledger_thread(&c->l, thread)->size < LEDGER_MAX_THREAD_SIZE;
}

static uint32_t add_ledger_thread(struct ledger_content *c, uint64_t id)
{
	while (ledger_look_up(c, LEDGER_THREAD_IDS, id) != 0)
		id++;
	ledger_emit(c, (struct ledger_op){ LEDGER_OP_THREAD, .n = { id } });
	return c->l.thread_count - 1;
}

/* The thread that M had in Cyrus, or that of its nearest ancestor, or that of a reply which arrived before it; or 0. */
static uint32_t find_related_thread(struct ledger_content *c, const struct batched_message *m)
{
	uint32_t thread;

	if (m->cyrus_thread != 0) {
		thread = ledger_look_up(c, LEDGER_THREAD_IDS, m->cyrus_thread);
		return thread != 0 ? thread : add_ledger_thread(c, m->cyrus_thread);
	}
	for (uint32_t i = m->key_count; i-- > 0;) {
		thread = ledger_look_up(c, LEDGER_THREAD_KEYS, m->keys[i].topic);
		if (thread == 0 && m->keys[i].subject != m->keys[i].topic)
			thread = ledger_look_up(c, LEDGER_THREAD_KEYS, m->keys[i].subject);
		if (thread_has_room(c, thread))
			return thread;
	}
	return 0;
}

/* An email's own key always leads to its thread, so that replies follow it. */
static void log_thread_key(struct ledger_content *c, uint64_t key, uint32_t thread, bool is_own)
{
	const uint32_t known = ledger_look_up(c, LEDGER_THREAD_KEYS, key);

	if (key != 0 && known != thread && (is_own || !thread_has_room(c, known)))
		ledger_emit(c, (struct ledger_op){ LEDGER_OP_KEY, .n = { key, thread } });
}

static void log_thread_keys(struct ledger_content *c, const struct batched_message *m, uint32_t thread)
{
	for (uint32_t i = 0; i < m->key_count; i++) {
		if (i >= 2 && i + 1 < m->key_count)
			continue;
		log_thread_key(c, m->keys[i].topic, thread, i == 0);
		if (m->keys[i].subject != m->keys[i].topic)
			log_thread_key(c, m->keys[i].subject, thread, i == 0);
	}
}

static void log_batched_email(struct ledger_content *c, const struct batched_message *m, uint32_t thread)
{
	const struct bytes id = m->email == c->l.email_count ? bytes_of(m->id) : BYTES_NONE;

	log_thread_keys(c, m, thread);
	ledger_emit(c, (struct ledger_op){ LEDGER_OP_EMAIL, { m->email, thread, (uint64_t)m->received, m->size }, id });
}

/* A message whose relatives have no thread yet gets that of the rest of its conversation. */
static void log_conversation(struct ledger_content *c, struct batched_message **members, size_t count)
{
	uint32_t thread = 0;

	for (size_t i = 0; count > 1 && thread == 0 && i < count; i++)
		thread = find_related_thread(c, members[i]);
	for (size_t i = 0; i < count; i++) {
		struct batched_message *m = members[i];
		uint32_t related;

		m->email = ledger_find_past_email(&c->l, bytes_of(m->id));
		if (m->email != 0)
			continue;
		related = find_related_thread(c, m);
		if (related != 0)
			thread = related;
		else if (!thread_has_room(c, thread))
			thread = add_ledger_thread(c, entry_hash(bytes_of(m->id)));
		m->email = c->l.email_count;
		log_batched_email(c, m, thread);
		m->is_counted = true;
		ledger_edit_thread(c, thread)->size++;
	}
}

static uint32_t first_of_conversation(struct ledger_batch *b, uint32_t i)
{
	while (b->at[i].group != i)
		i = b->at[i].group = b->at[b->at[i].group].group;
	return i;
}

/* FIRSTS maps each key to the position + 1 of the first message that has it. */
static void join_conversations(struct ledger_batch *b, uint32_t i, struct hash_index *firsts)
{
	const struct batched_message *m = &b->at[i];

	b->at[i].group = i;
	for (uint32_t k = m->keys[0].topic == 0; k < m->key_count; k++) {
		const uint32_t other = hash_index_get(firsts, m->keys[k].topic);

		if (other == 0) {
			hash_index_put(firsts, m->keys[k].topic, i + 1);
		} else {
			const uint32_t x = first_of_conversation(b, i), y = first_of_conversation(b, other - 1);

			b->at[x > y ? x : y].group = x > y ? y : x;
		}
	}
}

static int compare_batched_messages(const void *a, const void *b)
{
	const struct batched_message *x = *(struct batched_message *const *)a, *y = *(struct batched_message *const *)b;

	if (x->group != y->group)
		return x->group < y->group ? -1 : 1;
	return x->received != y->received ? (x->received < y->received ? -1 : 1) : strcmp(x->id, y->id);
}

static void log_new_emails(struct ledger_content *c, struct ledger_batch *b)
{
	struct batched_message **order = arena_alloc(&b->arena, (b->count + 1) * sizeof(*order));
	struct hash_index firsts = { 0 };
	size_t count = 0;

	for (uint32_t i = 0; i < b->count; i++) {
		if (b->at[i].is_present && b->at[i].email == 0) {
			join_conversations(b, i, &firsts);
			order[count++] = &b->at[i];
		}
	}
	hash_index_fini(&firsts);
	for (size_t i = 0; i < count; i++)
		order[i]->group = first_of_conversation(b, order[i]->group);
	qsort(order, count, sizeof(*order), compare_batched_messages);
	for (size_t first = 0, end = 0; first < count; first = end) {
		while (end < count && order[end]->group == order[first]->group)
			end++;
		log_conversation(c, order + first, end - first);
	}
}

/* An email that the ledger has or had keeps its thread. */
static void log_known_email(struct ledger_content *c, struct batched_message *m)
{
	if (m->email == 0)
		m->email = ledger_find_past_email(&c->l, bytes_of(m->id));
	if (m->email != 0 && ledger_email(&c->l, m->email)->copies == 0)
		log_batched_email(c, m, ledger_email(&c->l, m->email)->thread);
	else if (m->email != 0)
		log_thread_keys(c, m, ledger_email(&c->l, m->email)->thread);
}

void ledger_log_batch(struct ledger_content *c)
{
	struct ledger_batch *b = c->batch;

	if (b == NULL)
		return;
	hash_index_fini(&b->places);
	for (uint32_t i = b->count; i-- > 0;) { /* backwards, so that the date of the first copy remains */
		if (b->at[i].is_present)
			log_known_email(c, &b->at[i]);
	}
	log_new_emails(c, b);
	for (uint32_t i = 0; i < b->count; i++) {
		const struct batched_message *m = &b->at[i];

		if (m->is_counted)
			ledger_edit_thread(c, ledger_email(&c->l, m->email)->thread)->size--;
		if (m->is_present && ledger_copy_at(c, m->folder, m->uid) == 0)
			ledger_emit(c, (struct ledger_op){ LEDGER_OP_COPY,
			                                   .n = { m->folder, m->uid, m->email, m->keywords } });
	}
	ledger_drop_batch(c);
}

/* ---- emails that an earlier release has logged ---- */

/* The count of types if it is missing. */
static uint32_t find_topic_type(const struct ledger_content *c)
{
	uint32_t type = LEDGER_FIXED_TYPES;

	while (type < c->type_count && strcmp(c->types[type].name, TOPIC_TYPE) != 0)
		type++;
	return type;
}

uint32_t ledger_topics_until(const struct ledger_content *c)
{
	const uint32_t type = find_topic_type(c), until = type < c->type_count ? c->types[type].state : 0;

	return until < c->types[LEDGER_TYPE_DELIVERY].state ? until : UINT32_MAX;
}

void ledger_note_topics(struct ledger_content *c)
{
	const uint32_t type = find_topic_type(c);

	if (ledger_topics_until(c) == UINT32_MAX)
		return;
	if (type == c->type_count)
		ledger_emit(c, (struct ledger_op){ LEDGER_OP_TYPE, { type }, BYTES_LIT(TOPIC_TYPE) });
	ledger_touch_type(c, type);
}
