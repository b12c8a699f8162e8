/* test_vcard.c - checks, queries and files of cards, and their conversion between versions and to JSContact. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "dav_xml.h"
#include "jmap_patch.h"
#include "jscontact.h"
#include "vcard.h"

#define COUNT(rows) (sizeof(rows) / sizeof(*(rows)))

#define CARD(version, lines) "BEGIN:VCARD\nVERSION:" version "\n" lines "END:VCARD\n"
#define V3(lines) CARD("3.0", "FN:A\nN:A;;;;\n" lines)
#define V4(lines) CARD("4.0", "FN:A\nN:A;;;;\n" lines)

static struct arena arena;

static struct vcomponent *card_of(const char *text)
{
	struct fault why;
	struct vcomponent *card = vobject_parse(bytes_of(text), &arena, &why);

	assert_non_null(card);
	return card;
}

/* Without folds and CRs. The buffer is freed. */
static const char *plain_text(struct buffer *text)
{
	char *to = arena_zalloc(&arena, text->n + 1);

	for (size_t i = 0, n = 0; i < text->n; i++) {
		if (text->p[i] == '\n' && i + 1 < text->n && text->p[i + 1] == ' ')
			i++;
		else if (text->p[i] != '\r')
			to[n++] = (char)text->p[i];
	}
	buffer_fini(text);
	return to;
}

static const char *text_of(const struct vcomponent *card)
{
	struct buffer text = { 0 };

	vobject_write(&text, card);
	return plain_text(&text);
}

static void release_json(void *value)
{
	json_decref(value);
}

static json_t *kept(json_t *value)
{
	assert_non_null(value);
	arena_on_free(&arena, release_json, value);
	return value;
}

/* TEXT has apostrophes instead of quotes. */
static json_t *json_of(const char *text)
{
	char *copy = arena_str(&arena, bytes_of(text));

	for (char *c = copy; (c = strchr(c, '\'')) != NULL;)
		*c = '"';
	return kept(json_loads(copy, JSON_ALLOW_NUL, NULL));
}

static void assert_json(const json_t *value, const json_t *expected)
{
	struct buffer text = { 0 }, other = { 0 };

	if (json_equal(value, expected))
		return;
	jmap_json_write(&text, value);
	jmap_json_write(&other, expected);
	fail_msg("%s is not %s", plain_text(&text), plain_text(&other));
}

static const struct xml_node *element_of(const char *name, const char *attributes, const char *content)
{
	struct fault why;

	return xml_parse(bytes_of(arena_printf(&arena, "<%s xmlns='" NS_CARDDAV "' %s>%s</%s>", name, attributes,
	                                       content, name)),
	                 &arena, &why);
}

static const char *shaped(const char *card, const char *attributes, const char *content)
{
	struct dav_refusal refusal;
	struct vcard_shape *shape;
	struct buffer text = { 0 };

	if (!vcard_shape_read(element_of("address-data", attributes, content), NULL, &arena, &shape, &refusal))
		return refusal.condition;
	if (shape == NULL)
		return "stored";
	vcard_shape_write(shape, card_of(card), &text);
	return plain_text(&text);
}

static void only_unusable_cards_are_refused(void **state)
{
	static const char *const rows[][3] = {
		{ V3("UID:u\n"), "", "u" },
		{ CARD("4.0", ""), "", "" },
		{ "BEGIN:VCARD\nEND:VCARD\n", "", "" },
		{ CARD("2.1", "UID:u\n"), "<A:supported-address-data/>", "u" },
		{ "BEGIN:VCALENDAR\nEND:VCALENDAR\n", "<A:supported-address-data/>", "" },
		{ V3("NOTE:\xe9\n"), "<A:valid-address-data/>", "" },
		{ V3("NOTE;X=\xe9:a\n"), "<A:valid-address-data/>", "" },
		{ V3(V3("")), "<A:valid-address-data/>", "" },
	};

	for (size_t i = 0; i < COUNT(rows); i++) {
		struct resource_facts facts;
		struct dav_refusal refusal;

		assert_string_equal(vcard_examine(card_of(rows[i][0]), &facts, &refusal) ? "" : refusal.condition,
		                    rows[i][1]);
		assert_true(bytes_equal_str(facts.uid, rows[i][2]));
	}
}

static void filters_combine_their_tests(void **state)
{
#define HAS(name) "<prop-filter name='" name "'/>"
	static const struct {
		const char *attributes, *content;
		int result; /* -1: it is refused */
	} rows[] = {
		{ "", "", 1 },
		{ "", HAS("TEL"), 0 },
		{ "", HAS("TEL") HAS("FN"), 1 },
		{ "test='allof'", HAS("TEL") HAS("FN"), 0 },
		{ "test='allof'", HAS("N") HAS("FN"), 1 },
		{ "test='some'", HAS("FN"), -1 },
	};

	for (size_t i = 0; i < COUNT(rows); i++) {
		struct dav_refusal refusal;
		const struct vcard_filter *f =
			vcard_filter_read(element_of("filter", rows[i].attributes, rows[i].content), &arena, &refusal);

		assert_int_equal(f == NULL ? -1 : vcard_filter_matches(f, card_of(V3(""))), rows[i].result);
	}
}

static void versions_are_converted_in_both_directions(void **state)
{
	static const char *const rows[][2] = {
		{ "EMAIL;TYPE=work,pref:a@e", "EMAIL;TYPE=work;PREF=1:a@e" },
		{ "PHOTO;ENCODING=b;TYPE=JPEG:/9j/AA==", "PHOTO:data:image/jpeg;base64,/9j/AA==" },
		{ "LOGO;VALUE=uri;TYPE=GIF:http://e/l", "LOGO;MEDIATYPE=image/gif:http://e/l" },
		{ "X-ADDRESSBOOKSERVER-KIND:group", "KIND:group" },
		{ "X-ADDRESSBOOKSERVER-MEMBER:urn:uuid:1", "MEMBER:urn:uuid:1" },
		{ "BDAY:1990-03-04", "BDAY:19900304" },
		{ "BDAY;X-APPLE-OMIT-YEAR=1604:1604-03-04", "BDAY:--0304" },
		{ "REV:2026-01-02T03:04:05-06:00", "REV:20260102T030405-0600" },
		{ "GEO:1.5;-2.5", "GEO:geo:1.5,-2.5" },
		{ "TZ:-05:00", "TZ;VALUE=utc-offset:-0500" },
		{ "item1.x-own;x=\"1\":a\\,b", "item1.x-own;x=\"1\":a\\,b" },
	};

	for (size_t i = 0; i < COUNT(rows); i++) {
		const char *in_3 = arena_printf(&arena, V3("%s\n"), rows[i][0]),
			   *in_4 = arena_printf(&arena, V4("%s\n"), rows[i][1]);

		assert_string_equal(shaped(in_3, "version='4.0'", ""), in_4);
		assert_string_equal(shaped(in_4, "version='3.0'", ""), in_3);
		assert_string_equal(shaped(in_4, "version='4.0'", ""), in_4);
	}
	assert_string_equal(shaped(CARD("4.0", "TEL;VALUE=uri:tel:+1\n"), "version='3.0'", ""),
	                    CARD("3.0", "TEL:+1\nFN:+1\nN:;;;;\n"));
}

static void address_data_selects_properties(void **state)
{
	assert_string_equal(shaped(V4(""), "content-type='text/vcard'", ""), "stored");
	assert_string_equal(shaped(V4(""), "version='2.1'", ""), "<A:supported-address-data/>");
	assert_string_equal(shaped(V4(""), "content-type='application/vcard+json'", ""), "<A:supported-address-data/>");
	assert_string_equal(shaped(V3("a.TEL:1\nb.TEL:2\nc.EMAIL:e\nNOTE;X=1:n\n"), "",
	                           "<prop name='b.tel'/><prop name='EMAIL'/><prop name='NOTE' novalue='yes'/>"),
	                    CARD("3.0", "b.TEL:2\nc.EMAIL:e\nNOTE;X=1:\n"));
}

static bool collect_card(void *to, const struct vfile_item *item, struct bytes resource)
{
	buffer_add(to, item->problem != NULL ? bytes_of(item->problem) : resource);
	return true;
}

static const char *split(struct bytes file)
{
	struct buffer all = { 0 };
	struct fault why;

	if (vcard_split(file, collect_card, &all, &why))
		return plain_text(&all);
	assert_int_equal(all.n, 0);
	return "malformed";
}

static void files_of_phones_are_imported(void **state)
{
	static const char *const rows[][2] = {
		{ "\xef\xbb\xbf" V3("UID:1\n") "\n" V4("UID:2\n"), V3("UID:1\n") V4("UID:2\n") },
		{ CARD("2.1",
		       "UID:1\nN;CHARSET=UTF-8;ENCODING=QUOTED-PRINTABLE:M=C3=\n=BCller;Jo;;;\nTEL;CELL;PREF:1\n"),
		  CARD("3.0", "UID:1\nN:M\xc3\xbcller;Jo;;;\nTEL;TYPE=CELL,PREF:1\nFN:Jo M\xc3\xbcller\n") },
		{ CARD("2.1", "UID:1\nFN;CHARSET=KOI8-R:\xe1\nN:A\nNOTE;QUOTED-PRINTABLE:a, b=0D=0Ac:\\d\n"),
		  CARD("3.0", "UID:1\nFN:\xd0\x90\nN:A\nNOTE:a\\, b\\nc:\\\\d\n") },
		{ CARD("2.1", "UID:1\nFN:A\nN:A\nPHOTO;ENCODING=BASE64;JPEG:/9j/\n AA==\n\n"),
		  CARD("3.0", "UID:1\nFN:A\nN:A\nPHOTO;TYPE=JPEG;ENCODING=b:/9j/AA==\n") },
		{ V3("UID:1\nNOTE:caf\xe9\n"), V3("UID:1\nNOTE:caf\xc3\xa9\n") },
		{ V3("UID:1\n") "BEGIN:VCARD\n", V3("UID:1\n") "line 7: the text ends before the END of a component" },
		{ "BEGIN:VCALENDAR\nEND:VCALENDAR\n", "malformed" },
		{ "", "malformed" },
	};
	struct buffer wide = { 0 };

	for (size_t i = 0; i < COUNT(rows); i++)
		assert_string_equal(split(bytes_of(rows[i][0])), rows[i][1]);
	buffer_add_u16le(&wide, 0xfeff);
	for (const char *c = V3(""); *c != '\0'; c++)
		buffer_add_u16le(&wide, (uint16_t)*c);
	assert_string_equal(split(buffer_bytes(&wide)), split(BYTES_LIT(V3(""))));
	assert_non_null(strstr(split(buffer_bytes(&wide)), "\nUID:"));
	buffer_fini(&wide);
}

/* ---- JSContact ---- */

static json_t *members_of(const struct vcomponent *card)
{
	json_t *object = kept(jscontact_read(card, NULL));

	(void)json_object_del(object, "@type");
	(void)json_object_del(object, "version");
	return object;
}

/* The lines are exactly what is written for the members. */
static void lines_and_members_correspond(void **state)
{
	static const char *const rows[][2] = {
		{ "UID:urn:uuid:1\nKIND:org\nCREATED:20260102T030405Z",
		  "'uid':'urn:uuid:1','kind':'org','created':'2026-01-02T03:04:05Z'" },
		{ "CATEGORIES:a\\,b,c", "'keywords':{'a,b':true,'c':true}" },
		{ "GRAMGENDER:neuter\nPRONOUNS;PREF=2;PROP-ID=p:they",
		  "'speakToAs':{'grammaticalGender':'neuter','pronouns':{'p':{'pronouns':'they','pref':2}}}" },
		{ "ORG;SORT-AS=\"E,S\";PROP-ID=o:Ex\\; Ltd;Sales",
		  "'organizations':{'o':{'name':'Ex; Ltd','sortAs':'E','units':[{'name':'Sales','sortAs':'S'}]}}" },
		{ "ROLE;PROP-ID=t:Chair", "'titles':{'t':{'kind':'role','name':'Chair'}}" },
		{ "item1.EMAIL;TYPE=home;PREF=1;X-A=b;PROP-ID=e:a@e\nitem1.X-ABLabel:old",
		  "'emails':{'e':{'address':'a@e','contexts':{'private':true},'pref':1,'label':'old','vCardParams':{'x-a':'b'}}}" },
		{ "TEL;VALUE=uri;TYPE=work,cell;PROP-ID=t:tel:+1;ext=2",
		  "'phones':{'t':{'number':'tel:+1;ext=2','contexts':{'work':true},'features':{'mobile':true}}}" },
		{ "IMPP;SERVICE-TYPE=X;PROP-ID=i:xmpp:a@e",
		  "'onlineServices':{'i':{'vCardName':'impp','uri':'xmpp:a@e','service':'X'}}" },
		{ "ADR;CC=FR;PROP-ID=a:;;Rue A;Nice;;06000;",
		  "'addresses':{'a':{'countryCode':'FR','components':[{'kind':'name','value':'Rue A'},{'kind':'locality','value':'Nice'},{'kind':'postcode','value':'06000'}]}}" },
		{ "ADR;JSCOMPS=\"s,-;10;s,/;11\";PROP-ID=a:;;7 Elm;;;;;;;;7;Elm;;;;;;",
		  "'addresses':{'a':{'isOrdered':true,'defaultSeparator':'-','components':[{'kind':'number','value':'7'},{'kind':'separator','value':'/'},{'kind':'name','value':'Elm'}]}}" },
		{ "PHOTO;MEDIATYPE=image/png;PROP-ID=m:data:image/png;base64,AA==",
		  "'media':{'m':{'kind':'photo','mediaType':'image/png','uri':'data:image/png;base64,AA=='}}" },
		{ "BDAY;PROP-ID=b:--0304\nDEATHDATE;PROP-ID=d:2001-02\nANNIVERSARY;PROP-ID=w:19990102T030405Z",
		  "'anniversaries':{'b':{'kind':'birth','date':{'month':3,'day':4}},'d':{'kind':'death','date':{'year':2001,'month':2}},"
		  "'w':{'kind':'wedding','date':{'@type':'Timestamp','utc':'1999-01-02T03:04:05Z'}}}" },
		{ "NOTE;AUTHOR-NAME=Jo;PROP-ID=n:a\\nb", "'notes':{'n':{'note':'a\\nb','author':{'name':'Jo'}}}" },
		{ "EXPERTISE;INDEX=2;LEVEL=expert;PROP-ID=x:knots",
		  "'personalInfo':{'x':{'kind':'expertise','value':'knots','level':'high','listAs':2}}" },
		{ "RELATED;VALUE=text;TYPE=friend:Jo", "'relatedTo':{'Jo':{'relation':{'friend':true}}}" },
		{ "UID:g\nMEMBER:urn:uuid:1\nMEMBER;X-UID=urn:urn:uuid:2\nMEMBER:mailto:a@e",
		  "'uid':'g','members':{'1':true,'urn:uuid:2':true,'mailto:a@e':true}" },
		{ "UID:urn:uuid:g\nMEMBER;X-UID=bare:urn:uuid:1\nMEMBER:urn:uuid:2",
		  "'uid':'urn:uuid:g','members':{'1':true,'urn:uuid:2':true}" },
		{ "g.X-PET;X-KIND=cat:Tom\\, Jr.",
		  "'vCardProps':[['x-pet',{'x-kind':'cat','group':'g'},'unknown','Tom\\\\, Jr.']]" },
		{ "JSPROP;JSPTR=\"e.org:a~1b\":[1\\,2]", "'e.org:a/b':[1,2]" },
		{ "URL;PROP-ID=l:http://e\nJSPROP;JSPTR=links/l/new:true",
		  "'links':{'l':{'uri':'http://e','new':true}}" },
	};

	for (size_t i = 0; i < COUNT(rows); i++) {
		const char *text = arena_printf(&arena, CARD("4.0", "FN:\n%s\n"), rows[i][0]);
		struct vcomponent *in_4 = card_of(CARD("4.0", "FN:\n")), *in_3 = jscontact_new_vcard(&arena);
		json_t *members = json_of(arena_printf(&arena, "{%s}", rows[i][1]));

		assert_json(members_of(card_of(text)), members);
		assert_null(jscontact_write(in_4, members, &arena));
		assert_string_equal(text_of(in_4), text);
		assert_null(jscontact_write(in_3, members, &arena));
		assert_json(members_of(card_of(text_of(in_3))), members);
	}
}

static const char *patched(const char *text, const char *patch)
{
	struct vcomponent *card = card_of(text);
	json_t *object = kept(jscontact_read(card, NULL));
	struct bytes path;
	const char *invalid;

	assert_null(jmap_patch_apply(object, json_of(patch), &path));
	invalid = jscontact_write(card, object, &arena);
	return invalid != NULL ? invalid : text_of(card);
}

static void an_update_changes_only_its_lines(void **state)
{
#define OTHERS \
	"x-own;a=\"1\":b\nitem1.url;type=pref:http\\://e\nitem1.X-ABLabel:_$!<HomePage>!$_\nNICKNAME:a,b\nBDAY;value=date:1990-03-04\n"
	static const char *const rows[][3] = {
		{ V3(OTHERS), "{}", V3(OTHERS) },
		{ V3(OTHERS), "{'emails':{'e':{'@type':'EmailAddress','address':'a@e','label':'x'}}}",
		  V3(OTHERS "item2.EMAIL;PROP-ID=e:a@e\nitem2.X-ABLabel:x\n") },
		{ V3("EMAIL;PROP-ID=e;type=INTERNET;X-A=b;type=HOME:a@e\n"), "{'emails/e':{'address':'b@e','pref':1}}",
		  V3("EMAIL;PROP-ID=e;type=INTERNET;X-A=b;TYPE=pref:b@e\n") },
		{ V3("g.TEL;PROP-ID=t:1\ng.X-ABLabel:x\ng.X-OWN:y\n"), "{'phones':null}", V3("g.X-OWN:y\n") },
		{ V3("CATEGORIES:a\nCATEGORIES:b\n"), "{'keywords/b':null}", V3("CATEGORIES:a\n") },
		{ V3("X-ADDRESSBOOKSERVER-KIND:group\nX-ADDRESSBOOKSERVER-MEMBER:urn:a\n"),
		  "{'members':{'urn:b':true}}",
		  V3("X-ADDRESSBOOKSERVER-KIND:group\nX-ADDRESSBOOKSERVER-MEMBER:urn:b\n") },
		{ V4("TITLE;ALTID=1;PROP-ID=t:Cook\nTITLE;ALTID=1;LANGUAGE=de:Koch\n"), "{'titles/t/name':'Chef'}",
		  V4("TITLE;PROP-ID=t;ALTID=1:Chef\nTITLE;ALTID=1;LANGUAGE=de:Koch\n") },
		{ V4(""),
		  "{'name':{'components':[{'kind':'given','value':'Jo'},{'kind':'surname2','value':'C'},{'kind':'surname','value':'B'}]}}",
		  CARD("4.0", "N:B,C;Jo;;;;C;\nFN;DERIVED=TRUE:Jo B C\n") },
		{ V4("JSPROP;JSPTR=a:1\nJSPROP;JSPTR=b:2\n"), "{'a':null}", V4("JSPROP;JSPTR=b:2\n") },
		{ V4("UID:\n"), "{'uid':'u'}", V4("UID:u\n") },
		{ CARD("4.0", "FN;DERIVED=TRUE:Edited\nN:A\n"), "{'kind':'org'}",
		  CARD("4.0", "FN:Edited\nN:A\nKIND:org\n") },
		{ CARD("4.0", "FN;DERIVED=TRUE:A\nN:A\n"), "{'name/components':[{'kind':'surname','value':'B'}]}",
		  CARD("4.0", "FN;DERIVED=TRUE:B\nN:B;;;;\n") },
		{ V4(""), "{'name/full':'B\\r\\nEND:VCARD'}", NULL },
		{ V4(""), "{'emails':{'e':{'address':1}}}", "emails/e" },
		{ V4(""), "{'emails':{'no id':{'address':'a'}}}", "emails/no id" },
		{ V4(""), "{'emails':{'e':{'address':'a','pref':101}}}", "emails/e" },
		{ V4(""), "{'phones':[]}", "phones" },
		{ V4(""), "{'media':{'m':{'uri':'http://e'}}}", "media/m" },
		{ V4(""), "{'anniversaries':{'a':{'kind':'birth','date':{'day':1}}}}", "anniversaries/a" },
		{ V4(""), "{'keywords':{'a':false}}", "keywords" },
		{ V4(""), "{'created':'yesterday'}", "created" },
		{ V4(""), "{'@type':'Event'}", "@type" },
		{ V4(""), "{'vCardProps':[['end',{},'text','VCARD']]}", "vCardProps" },
		{ V4(""), "{'vCardProps':[['x',{'a:b':'c'},'text','d']]}", "vCardProps" },
	};

	for (size_t i = 0; i < COUNT(rows); i++) {
		const char *text = patched(rows[i][0], rows[i][1]);

		if (rows[i][2] != NULL)
			assert_string_equal(text, rows[i][2]);
		else
			assert_json(json_object_get(json_object_get(members_of(card_of(text)), "name"), "full"),
			            json_object_get(json_of(rows[i][1]), "name/full"));
	}
}

static void keys_survive_the_removal_of_other_entries(void **state)
{
	static const char *const rows[][2] = { { V3("TEL:1\nTEL:1\nTEL:2\n"), "phones" },
		                               { V3("NICKNAME:a,b,a\n"), "nicknames" } };

	for (size_t i = 0; i < COUNT(rows); i++) {
		struct vcomponent *card = card_of(rows[i][0]);
		json_t *object = members_of(card), *map = json_object_get(object, rows[i][1]);

		assert_int_equal(json_object_size(map), 3);
		(void)json_object_del(map, json_object_iter_key(json_object_iter(map)));
		assert_null(jscontact_write(card, object, &arena));
		assert_null(vobject_property(card, "JSPROP"));
		assert_json(members_of(card_of(text_of(card))), object);
	}
}

static void a_jsprop_does_not_hide_a_later_edit(void **state)
{
#define SPOKEN "{'components':[{'kind':'surname','value':'B','phonetic':'bee'}]}"
	struct vcomponent *card = card_of(patched(V4(""), "{'name':" SPOKEN "}"));

	assert_json(json_object_get(members_of(card), "name"), json_of(SPOKEN));
	(void)vobject_set(card, "N", BYTES_LIT("C"), &arena);
	(void)vobject_set(card, "FN", BYTES_LIT("C"), &arena);
	assert_json(json_object_get(members_of(card), "name"),
	            json_of("{'components':[{'kind':'surname','value':'C'}]}"));
}

static void a_derived_name_does_not_hide_a_later_edit(void **state)
{
	assert_json(members_of(card_of(CARD("3.0", "FN;DERIVED=TRUE:a@e\nN:;;;;\n"))),
	            json_of("{'name':{'full':'a@e'}}"));
}

static void a_card_cannot_name_a_blob(void **state)
{
	assert_json(members_of(card_of(CARD("4.0", "JSPROP;JSPTR=media:{\"m\":{\"blobId\":\"B1\"}}\n"))),
	            json_of("{'media':{'m':{}}}"));
}

static void lines_with_too_many_values_are_not_read(void **state)
{
	static const char *const rows[][3] = {
		{ "CATEGORIES:", "a,", "a" },
		{ "CATEGORIES;ENCODING=QUOTED-PRINTABLE:", "a=2C", "a" },
		{ "JSPROP;JSPTR=a:[", "[],", "[]]" },
		{ "NICKNAME;X=", "xx", ":a,b,c,d,e,f,g,h,i,j,k,l,m,n,o,p,q,r,s,t,u,v,w,x,y,z,0,1,2,3,4,5,6,7,8,9" },
	};

	assert_true(jscontact_is_complete(card_of(V3(""))));
	for (size_t i = 0; i < COUNT(rows); i++) {
		struct buffer text = { 0 };
		const struct vcomponent *card;

		buffer_addf(&text, "BEGIN:VCARD\n%s", rows[i][0]);
		for (size_t k = 0; k < JSCONTACT_MAX_ITEMS; k++)
			buffer_add_str(&text, rows[i][1]);
		buffer_addf(&text, "%s\nFN:A\nEND:VCARD\n", rows[i][2]);
		card = card_of(plain_text(&text));
		assert_false(jscontact_is_complete(card));
		assert_json(members_of(card), json_of("{'name':{'full':'A'}}"));
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_unusable_cards_are_refused),
		cmocka_unit_test(filters_combine_their_tests),
		cmocka_unit_test(versions_are_converted_in_both_directions),
		cmocka_unit_test(address_data_selects_properties),
		cmocka_unit_test(files_of_phones_are_imported),
		cmocka_unit_test(lines_and_members_correspond),
		cmocka_unit_test(an_update_changes_only_its_lines),
		cmocka_unit_test(keys_survive_the_removal_of_other_entries),
		cmocka_unit_test(a_jsprop_does_not_hide_a_later_edit),
		cmocka_unit_test(a_derived_name_does_not_hide_a_later_edit),
		cmocka_unit_test(a_card_cannot_name_a_blob),
		cmocka_unit_test(lines_with_too_many_values_are_not_read),
	};
	const int failures = cmocka_run_group_tests(tests, NULL, NULL);

	arena_fini(&arena);
	return failures;
}
