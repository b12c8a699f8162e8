/* acl_words.c - the table of words. */
#include "acl_words.h"

static const char *const rights_words[][2] = {
	{ "none", "" },          { "read", "lrs" },         { "post", "lrsp" },
	{ "append", "lrsip" },   { "write", "lrswipkxte" }, { "delete", "lrxte" },
	{ "all", "lrswipkxtea" }
};

struct bytes acl_letters_of_word(struct bytes text)
{
	for (size_t i = 0; i < sizeof(rights_words) / sizeof(rights_words[0]); i++) {
		if (bytes_equal_str(text, rights_words[i][0]))
			return bytes_of(rights_words[i][1]);
	}
	return text;
}

const char *acl_word_of_rights(acl_rights_t rights)
{
	if (rights != ACL_NEW_FOLDERS)
		rights &= ~(acl_rights_t)ACL_NEW_FOLDERS;
	for (size_t i = 0; i < sizeof(rights_words) / sizeof(rights_words[0]); i++) {
		acl_rights_t named;

		if (acl_rights_parse(NULL, bytes_of(rights_words[i][1]), &named) &&
		    (named | ACL_ANNOTATE) == (rights | ACL_ANNOTATE) && (named != 0 || rights == 0))
			return rights_words[i][0];
	}
	return NULL;
}
