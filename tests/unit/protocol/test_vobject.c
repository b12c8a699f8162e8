/* test_vobject.c - reading, changing and writing content lines, and filters on them. */
#include "dav_text.h"

#include "text_match.h"

#define BYTEWISE "i;octet"

static const char *described(const struct vproperty *p)
{
	struct buffer b = { 0 };

	buffer_addf(&b, "%.*s|%.*s|", BYTES_FMT(p->group), BYTES_FMT(p->name));
	for (const struct vparameter *q = p->parameters; q != NULL; q = q->next)
		buffer_addf(&b, "%.*s=%.*s|", BYTES_FMT(q->name), BYTES_FMT(q->value));
	buffer_add(&b, p->value);
	return finish(&b);
}

static const struct {
	const char *line, *meaning;
} lines[] = {
	{ "A:b:c;d\r\n", "|A|b:c;d" },
	{ "A:\n", "|A|" },
	{ "item1.EMAIL;TYPE=work,pref:x\n", "item1|EMAIL|TYPE=work|TYPE=pref|x" },
	{ "A;B=\"c:d;e,f\",g;H=:v\n", "|A|B=c:d;e,f|B=g|H=|v" },
	{ "A;CN=\"Jo \"J\" Doe\":v\n", "|A|CN=Jo \"J\" Doe|v" },
	{ "A;B=^'x^'^n^^^y:v\n", "|A|B=\"x\"\n^^y|v" },
	{ "A;;B=c;:v\n", "|A|B=c|v" },
	{ "A\r\n B;C\n\t=d:caf\xc3\r\n \xa9\r\r\n\r\n", "|AB|C=d|caf\xc3\xa9" },
	{ "TEL;CELL;VOICE:1\n", "|TEL|TYPE=CELL|TYPE=VOICE|1" },
	{ "N;QUOTED-PRINTABLE:a=\r\n=C3=\r\n b\r\n", "|N|ENCODING=QUOTED-PRINTABLE|a=C3 b" },
	{ "N;ENCODING=\r\n QUOTED-PRINTABLE:a=\r\n\r\n", "|N|ENCODING=QUOTED-PRINTABLE|a" },
	{ "PHOTO;BASE64:YW\r\nJj\r\n ZA==\r\n\r\n", "|PHOTO|ENCODING=BASE64|YWJjZA==" },
};

static void test_lines(void **state)
{
	for (size_t i = 0; i < ROWS(lines); i++) {
		const struct vcomponent *c = parsed(
			arena_printf(&arena, "BEGIN:VCARD\n%sZ:z\nEND:VCARD", lines[i].line));

		assert_string_equal(described(c->properties), lines[i].meaning);
		assert_string_equal(described(c->properties->next), "|Z|z");
	}
}

static void test_refusals(void **state)
{
	static const char *const rows[][2] = {
		{ " \r\n", "the text is empty" },
		{ "A:b\n", "line 1: BEGIN is expected" },
		{ "BEGIN:\nEND:\n", "line 1: BEGIN has no name" },
		{ "BEGIN:A\nB:c\n d\nno colon\nEND:A\n", "line 4: a name and a colon are expected" },
		{ "BEGIN:A\nB;C=\"d:e\nEND:A\n", "line 2: a parameter does not end" },
		{ "BEGIN:A\nEND:B\n", "line 2: END does not match the last BEGIN" },
		{ "BEGIN:A\nB:c", "line 2: the text ends before the END of a component" },
		{ "BEGIN:A\nEND:A\nBEGIN:A\nEND:A\n", "line 3: the text continues after the end of the object" },
		{ "BEGIN:A\nBEGIN:A\nBEGIN:A\nBEGIN:A\nBEGIN:A\nBEGIN:A\nBEGIN:A\nBEGIN:A\nBEGIN:A\n",
		  "line 9: the components are nested too deeply" },
	};
	struct buffer many = { 0 };
	struct fault why;

	for (size_t i = 0; i < ROWS(rows); i++) {
		assert_null(vobject_parse(bytes_of(rows[i][0]), &arena, &why));
		assert_string_equal(why.what, rows[i][1]);
	}
	buffer_add_str(&many, "BEGIN:A\nB;C=");
	memset(buffer_reserve(&many, VOBJECT_MAX_ITEMS), ',', VOBJECT_MAX_ITEMS);
	many.n += VOBJECT_MAX_ITEMS;
	buffer_add_str(&many, ":\nEND:A\n");
	assert_null(vobject_parse(bytes_of(finish(&many)), &arena, &why));
	assert_non_null(strstr(why.what, "too many"));
}

static void add_random_component(struct buffer *b, int depth)
{
	buffer_add_str(b, below(2) ? "BEGIN:VX\r\n" : "begin:vx\n\n");
	for (int n = below(6); n > 0; n--) {
		if (depth < 3 && below(3) == 0)
			add_random_component(b, depth + 1);
		else
			buffer_add_str(b, ANY(lines).line);
	}
	buffer_add_str(b, depth == 0 && below(2) ? "END:VX" : "END:V\r\n X \r\n");
}

static void test_writing_what_was_read_is_the_identity(void **state)
{
	for (int i = 0; i < 500; i++) {
		struct buffer b = { 0 };
		const char *text;

		buffer_add_str(&b, below(4) ? "" : "\xef\xbb\xbf\r\n");
		add_random_component(&b, 0);
		text = finish(&b);
		assert_string_equal(written(parsed(text)), text);
		assert_string_equal(written(vcomponent_copy(parsed(text), &arena)), text);
	}
}

static void test_changes(void **state)
{
	struct vcomponent *c = parsed("BEGIN:A\nk:1\nX:1\nP;Q=1;R=2;q=3:v\nBEGIN:B\nEND:B\nX:2\nEND:A\n");
	struct vproperty *p = vobject_property(c, "p");
	char long_value[80] = { 0 };

	vobject_remove(c, "x");
	vproperty_set_parameter(p, "Q", BYTES_LIT("a:\"b\"\r\n"), &arena);
	vproperty_add_parameter(p, "R", BYTES_LIT("4"), &arena);
	vobject_set(c, "N", BYTES_LIT("a\r\nEND:A"), &arena);
	vobject_remove_child(c, c->children);
	vobject_add_child(c, vcomponent_new("C", &arena));
	assert_string_equal(written(c),
	                    "BEGIN:A\nk:1\nP;Q=\"a:^'b^'^n\";R=2,4:v\nN:a\\nEND:A\nBEGIN:C\nEND:C\nEND:A\n");

	c = vcomponent_new("A", &arena);
	memset(long_value, 'x', 72);
	vobject_add(c, "V", bytes_of(arena_printf(&arena, "%s\xc3\xa9", long_value)), &arena);
	assert_string_equal(written(c), arena_printf(&arena, "BEGIN:A\r\nV:%s\r\n \xc3\xa9\r\nEND:A\r\n", long_value));
}

static void test_values(void **state)
{
	struct bytes rest = BYTES_LIT("a\\;b;;c\\\\;"), part;
	struct buffer b = { 0 };

	while (vobject_split(&rest, ';', &part))
		buffer_addf(&b, "[%.*s]", BYTES_FMT(vobject_unescape(part, &arena)));
	assert_string_equal(finish(&b), "[a;b][][c\\][]");
	assert_true(bytes_equal_str(vobject_escape(BYTES_LIT("a,b;\\\r\n"), &arena), "a\\,b\\;\\\\\\n"));
	vobject_repair_folds(&b, BYTES_LIT("A:b\r\n c\xe2\r\n \x82\n \xacz\r\n\r\nB:\xc3\n\t\xa9\n"));
	assert_string_equal(finish(&b), "A:b\r\n c\xe2\x82\xac\r\n z\r\n\r\nB:\xc3\xa9\n\t\n");
}

static void test_filters(void **state)
{
	enum { NO, YES, REFUSED };
	static const struct {
		const char *ns, *attributes, *content;
		int result;
	} rows[] = {
		{ NS_CALDAV, "name='fn'", "", YES },
		{ NS_CALDAV, "name='NOTE'", "", NO },
		{ NS_CALDAV, "name='NOTE'", "<is-not-defined/>", YES },
		{ NS_CALDAV, "name='FN'", "<is-not-defined/>", NO },
		{ NS_CALDAV, "name='FN'", "<text-match>LE, z</text-match>", YES },
		{ NS_CALDAV, "name='FN'", "<text-match>\xc3\xa9mile</text-match>", NO },
		{ NS_CARDDAV, "name='FN'", "<text-match>\xc3\xa9mile</text-match>", YES },
		{ NS_CALDAV, "name='FN'", "<text-match collation='" BYTEWISE "'>zola</text-match>", NO },
		{ NS_CALDAV, "name='FN'", "<text-match negate-condition='yes'>hugo</text-match>", YES },
		{ NS_CARDDAV, "name='FN'", "<text-match match-type='equals'>zola</text-match>", NO },
		{ NS_CARDDAV, "name='FN'", "<text-match match-type='starts-with'>zola</text-match>", NO },
		{ NS_CARDDAV, "name='FN'", "<text-match match-type='ends-with'>zola</text-match>", YES },
		{ NS_CARDDAV, "name='FN'", "<text-match>zola</text-match><text-match>hugo</text-match>", YES },
		{ NS_CARDDAV, "name='FN' test='allof'", "<text-match>zola</text-match><text-match>hugo</text-match>",
		  NO },
		{ NS_CARDDAV, "name='g.TEL'", "<text-match>1</text-match>", NO },
		{ NS_CARDDAV, "name='TEL'", "<text-match>2</text-match>", YES },
		{ NS_CARDDAV, "name='TEL'",
		  "<param-filter name='type'><text-match match-type='equals'>voice</text-match></param-filter>", YES },
		{ NS_CALDAV, "name='TEL'", "<text-match>2</text-match><param-filter name='TYPE'/>", NO },
		{ NS_CALDAV, "name='TEL'", "<param-filter name='TYPE'><is-not-defined/></param-filter>", YES },
		{ NS_CALDAV, "", "", REFUSED },
		{ NS_CALDAV, "name='FN'", "<text-match collation='x'/>", REFUSED },
		{ NS_CARDDAV, "name='FN'", "<text-match match-type='x'/>", REFUSED },
	};
	const struct vcomponent *c = parsed(
		"BEGIN:VCARD\nFN:\xc3\x89mile\\, Zola\nTEL;TYPE=\"work,voice\":1\ng.TEL:2\nEND:VCARD");

	for (size_t i = 0; i < ROWS(rows); i++) {
		const char *text = arena_printf(&arena, "<prop-filter %s>%s</prop-filter>", rows[i].attributes,
		                                rows[i].content);
		struct dav_refusal refusal;
		const struct property_filter *f = property_filter_read(element(rows[i].ns, text)->first, &arena,
		                                                       &refusal);

		if ((f == NULL ? REFUSED : property_filter_matches(f, c, NULL, NULL)) != rows[i].result)
			fail_msg("%s", text);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_lines),
		cmocka_unit_test(test_refusals),
		cmocka_unit_test(test_writing_what_was_read_is_the_identity),
		cmocka_unit_test(test_changes),
		cmocka_unit_test(test_values),
		cmocka_unit_test(test_filters),
	};

	return cmocka_run_group_tests(tests, NULL, free_arena);
}
