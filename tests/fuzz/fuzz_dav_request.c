/* fuzz_dav_request.c - the input is a path on one line, the value of a condition on the next, and then XML. */
#include "dav_condition.h"
#include "dav_path.h"
#include "dav_xml.h"
#include "fuzz.h"
#include "jmap_json.h"

static const struct config *config_with(bool has_domains)
{
	static const char *const texts[] = { "virtdomains: off\n",
		                             "virtdomains: userid\ndefaultdomain: example.org\n" };
	static struct config *configs[2];

	if (configs[has_domains] == NULL)
		configs[has_domains] = config_parse(bytes_of(texts[has_domains]), "file", NULL);
	return configs[has_domains];
}

static void check_path(const struct names *n, struct bytes path, struct arena *a)
{
	struct dav_target first, second;
	struct bytes identifier, rest;
	size_t offset;

	if (dav_principal_parse(path, a, &identifier, &rest)) {
		struct bytes again;

		FUZZ_CHECK(dav_principal_parse(dav_principal_href(identifier, a), a, &again, &rest));
		FUZZ_CHECK(bytes_equal(identifier, again) && rest.n == 0);
	}
	if (!dav_path_parse(n, path, a, &first, NULL))
		return;
	FUZZ_CHECK(first.level == DAV_HOME ? dav_is_home(first.mailbox, NULL) : dav_is_collection(first.mailbox, NULL));
	FUZZ_CHECK(dav_path_parse(n, first.href, a, &second, NULL) && bytes_equal(first.mailbox, second.mailbox));
	/* An owner who is stored in modified UTF-7 can only be found again among existing mailboxes. */
	if (names_is_encoded(names_owner_level(first.mailbox, &offset)))
		return;
	FUZZ_CHECK(dav_path_parse(n, dav_href_of(n, first.mailbox, a), a, &second, NULL));
	FUZZ_CHECK(bytes_equal(first.mailbox, second.mailbox));
}

static void check_conditions(struct bytes value)
{
	static const char *const names[] = { "if", "if-match", "if-none-match", "if-modified-since" };
	const struct dav_state state = { true, BYTES_LIT("e"), BYTES_LIT("s"), BYTES_LIT("data:,1-2"), 1000 };

	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
		json_t *fields = json_pack("{s:o}", names[i], jmap_string(value));
		const char *field;

		FUZZ_CHECK(dav_check_conditions(fields, false, &state, &field) != 304);
		(void)dav_check_conditions(fields, true, &state, &field);
		json_decref(fields);
	}
}

static struct bytes rewrite(const struct xml_node *root, struct arena *a)
{
	struct buffer content = { 0 }, text = { 0 };
	struct bytes kept;

	xml_add_content(&content, root);
	xml_add_node(&text, root->ns, root->name, root->attributes, root->attribute_count, buffer_bytes(&content));
	kept = arena_copy(a, buffer_bytes(&text));
	buffer_fini(&content);
	buffer_fini(&text);
	return kept;
}

/* What is stored of a property must be well-formed, and mean the same. So must a response with any text and names. */
static void check_xml(struct bytes text, struct arena *a)
{
	static const struct dav_property *const no_tables[] = { NULL };
	const struct xml_node *root = xml_parse(text, a, NULL);
	struct buffer response = { 0 };
	struct dav_selection selection;

	dav_begin_document(&response, "D:multistatus");
	dav_add_element(&response, "D:responsedescription", text);
	if (root != NULL) {
		const struct bytes stored = rewrite(root, a);
		const struct xml_node *again = xml_parse(stored, a, NULL);

		FUZZ_CHECK(again != NULL && bytes_equal(stored, rewrite(again, a)));
		if (dav_selection_read(root, &selection, NULL))
			dav_write_response(dav_writer_new(&selection, no_tables, a), &response, BYTES_LIT("/"), text,
			                   NULL, NULL, 0);
	}
	dav_end_tag(&response, "D:multistatus");
	FUZZ_CHECK(xml_parse(buffer_bytes(&response), a, NULL) != NULL);
	buffer_fini(&response);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const struct names n = names_of(config_with(size % 2 == 0), BYTES_LIT("ann"), false);
	struct bytes in = bytes_make(data, size);
	struct arena a = { 0 };

	check_path(&n, fuzz_take_line(&in), &a);
	check_conditions(fuzz_take_line(&in));
	check_xml(in, &a);
	arena_fini(&a);
	return 0;
}
