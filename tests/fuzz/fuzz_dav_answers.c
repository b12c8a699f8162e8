/* fuzz_dav_answers.c - the responses of a CalDAV and CardDAV server to `roost import`, which finds a user's collections
 * and reads their items. The first line chooses the login and the URL. Each further part (fuzz_files.h) answers one
 * request, and begins with "@@ STATUS [LOCATION]". A body with the status 207 gets its root element here, unless it
 * begins with "<?". The target replaces the HTTP client, so there is no connection.
 *
 * No response leads the password to another server, and the names and items that are accepted are valid. */
#include "dav_manage_wire.h"
#include "dav_origin.h"
#include "fuzz_files.h"
#include "utf8.h"

#define ORIGIN "https://dav.example.org"

static struct bytes unanswered;

bool __wrap_http_client_send(struct http_client *c, const struct http_request *request, struct http_response *r);

bool __wrap_http_client_send(struct http_client *c, const struct http_request *request, struct http_response *r)
{
	struct bytes head, body;
	uint64_t status;
	bool needs_root;

	(void)c;
	FUZZ_CHECK(bytes_starts(bytes_of(request->url), BYTES_LIT(ORIGIN "/")));
	for (const char *at = request->url; *at != '\0'; at++)
		FUZZ_CHECK(*at > ' ' && *at <= '~');
	*r = (struct http_response){ .result = HTTP_FAILED, .error = "no response" };
	if (!fuzz_take_file(&unanswered, &head, &body) || !bytes_to_u64(bytes_cut(&head, ' '), 999, &status))
		return false;
	*r = (struct http_response){ .result = HTTP_ANSWERED, .status = (long)status };
	buffer_addf(&r->head, "HTTP/1.1 %ld\r\nLocation: %.*s\r\n\r\n", r->status, BYTES_FMT(head));
	needs_root = status == 207 && !bytes_starts(body, BYTES_LIT("<?"));
	buffer_add_str(&r->body, needs_root ? "<multistatus xmlns=\"DAV:\"" ORIGIN_NAMESPACES ">" : "");
	buffer_add(&r->body, body);
	buffer_add_str(&r->body, needs_root ? "</multistatus>" : "");
	return true;
}

static bool is_utf8(struct bytes text)
{
	for (size_t n; text.n > 0 && (n = utf8_valid(text)) > 0;)
		text = bytes_from(text, n);
	return text.n == 0;
}

/* A later import from Roost's copy would accept it as the same item. */
static void convert_item(const struct origin_collection *c, struct origin_item *item, struct arena *a)
{
	struct origin_resource first, second;
	struct fault why;

	if (!origin_read_resource(c, item, &first, a, &why))
		return;
	item->data = first.text;
	FUZZ_CHECK(origin_read_resource(c, item, &second, a, &why));
	FUZZ_CHECK(first.uid.n > 0 && bytes_equal(first.uid, second.uid));
}

static void read_item(struct dav_origin *o, const struct origin_collection *c, struct origin_item *item,
                      struct arena *a)
{
	struct buffer text = { 0 };

	if (item->data.p == NULL && origin_get(o, item->path, &text))
		item->data = arena_adopt(a, &text);
	if (item->data.p != NULL)
		convert_item(c, item, a);
}

static void read_collection(struct dav_origin *o, const struct origin_collection *c)
{
	struct origin_item *batch[ORIGIN_FETCH_BATCH];
	struct origin_items items;
	struct arena a = { 0 };
	size_t count = 0;

	if (origin_list_items(o, c, &items, &a)) {
		for (; count < items.count && count < ORIGIN_FETCH_BATCH; count++)
			batch[count] = &items.at[count];
	}
	if (count > 0)
		origin_fetch_items(o, c, batch, count, &a);
	for (size_t i = 0; i < count; i++)
		read_item(o, c, batch[i], &a);
	arena_fini(&a);
}

static void read_collections(struct dav_origin *o, bool is_calendar)
{
	struct origin_collections list;

	if (!origin_list_collections(o, is_calendar, &list))
		return;
	for (size_t i = 0; i < list.count; i++) {
		const struct origin_collection *c = &list.at[i];

		FUZZ_CHECK(i == 0 || strcmp(list.at[i - 1].key, c->key) < 0);
		FUZZ_CHECK(strlen(c->name) <= DAV_MAX_MANAGED_NAME && is_utf8(bytes_of(c->name)));
		if (c->omission == NULL)
			read_collection(o, c);
	}
}

int LLVMFuzzerInitialize(int *argc, char ***argv)
{
	(void)argc, (void)argv;
	FUZZ_CHECK(freopen("/dev/null", "w", stdout) != NULL); /* the import's notes */
	return 0;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct bytes in = bytes_make(data, size);
	const struct bytes options = fuzz_take_line(&in);
	struct import_account ann = { .old_name = "ann", .shown = "ann" };
	struct import_job job = { .dav = ORIGIN, .password = "secret", .account_count = 2 };
	struct import_user u = { .job = &job, .account = &ann, .login = &ann };
	struct dav_origin o;

	if (bytes_has_word(options, BYTES_LIT("admin")))
		job.master = "admin";
	if (bytes_has_word(options, BYTES_LIT("path")))
		job.dav = ORIGIN "/%u/";
	unanswered = in;
	FUZZ_CHECK(origin_open(&o, &u));
	if (origin_discover(&o)) {
		read_collections(&o, true);
		read_collections(&o, false);
	}
	origin_close(&o);
	return 0;
}
