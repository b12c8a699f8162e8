/* charset_labels.c - what a charset's label means in practice, as the WHATWG's Encoding Standard has it: often a larger
 * charset than the one that it names. Labels that iconv understands in the same way need no row. */
#include "mime_private.h"

#define LABEL_MAX 32

static const struct {
	enum charset_kind kind;
	const char *iconv_name;
	const char *labels; /* in lower case, without '-' and '_' */
} charsets[] = {
	{ CHARSET_UTF8, "UTF-8",
	  "utf8 usascii utf8 ascii ansix3.41968 unicode11utf8 unicode11utf8 unicode20utf8 xunicode20utf8" },
	{ CHARSET_WINDOWS_1252, "CP1252",
	  "iso88591 windows1252 cp1252 xcp1252 latin1 l1 cp819 ibm819 csisolatin1 isoir100 iso88591:1987" },
	{ CHARSET_ABOVE_ASCII, "ISO-8859-2", "iso88592" },
	{ CHARSET_ABOVE_ASCII, "ISO-8859-3", "iso88593" },
	{ CHARSET_ABOVE_ASCII, "ISO-8859-4", "iso88594" },
	{ CHARSET_ABOVE_ASCII, "ISO-8859-5", "iso88595" },
	{ CHARSET_ABOVE_ASCII, "ISO-8859-6", "iso88596 iso88596e iso88596i csiso88596e csiso88596i" },
	{ CHARSET_ABOVE_ASCII, "ISO-8859-7", "iso88597 suneugreek" },
	{ CHARSET_ABOVE_ASCII, "ISO-8859-8", "iso88598 iso88598e iso88598i csiso88598e csiso88598i visual logical" },
	{ CHARSET_ABOVE_ASCII, "ISO-8859-13", "iso885913" },
	{ CHARSET_ABOVE_ASCII, "ISO-8859-15", "iso885915 csisolatin9 l9" },
	{ CHARSET_ABOVE_ASCII, "KOI8-R", "koi8r koi8 koi" },
	{ CHARSET_ABOVE_ASCII, "KOI8-U", "koi8u" },
	{ CHARSET_ABOVE_ASCII, "MACINTOSH", "macintosh xmacroman" },
	{ CHARSET_ABOVE_ASCII, "MAC-CYRILLIC", "xmaccyrillic xmacukrainian" },
	{ CHARSET_ABOVE_ASCII, "CP874", "windows874 dos874 tis620 iso885911" },
	{ CHARSET_ABOVE_ASCII, "CP1250", "windows1250 xcp1250" },
	{ CHARSET_ABOVE_ASCII, "CP1251", "windows1251 xcp1251" },
	{ CHARSET_ABOVE_ASCII, "CP1253", "windows1253 xcp1253" },
	{ CHARSET_ABOVE_ASCII, "CP1254", "windows1254 xcp1254 iso88599 iso88599:1989 isoir148 latin5 l5 csisolatin5" },
	{ CHARSET_ABOVE_ASCII, "CP1255", "windows1255 xcp1255" },
	{ CHARSET_ABOVE_ASCII, "CP1256", "windows1256 xcp1256" },
	{ CHARSET_ABOVE_ASCII, "CP1257", "windows1257 xcp1257" },
	{ CHARSET_ABOVE_ASCII, "CP1258", "windows1258 xcp1258" },
	{ CHARSET_ABOVE_ASCII, "GB18030", "gb18030 gb2312 gbk xgbk gb231280 chinese csgb2312 csiso58gb231280 isoir58" },
	{ CHARSET_BIG5, "BIG5-HKSCS", "big5 big5hkscs cnbig5 csbig5 xxbig5" },
	{ CHARSET_ABOVE_ASCII, "EUC-JP-MS", "eucjp xeucjp cseucpkdfmtjapanese" },
	{ CHARSET_ABOVE_ASCII, "CP932", "shiftjis sjis xsjis ms932 mskanji csshiftjis windows31j" },
	{ CHARSET_ABOVE_ASCII, "CP949",
	  "euckr ksc56011987 ksc56011989 ksc5601 windows949 korean cseuckr csksc56011987 isoir149" },
	{ CHARSET_JIS, "ISO-2022-JP", "iso2022jp csiso2022jp cp50220 cp50221" },
	{ CHARSET_UTF16, "UTF-16LE", "utf16 utf16le ucs2 iso10646ucs2 unicode unicodefeff csunicode" },
	{ CHARSET_UTF16, "UTF-16BE", "utf16be unicodefffe" },
	{ CHARSET_OTHER, "UTF-7", "utf7 unicode11utf7" },
};

struct charset charset_of(struct bytes label)
{
	uint8_t word[LABEL_MAX];
	size_t n = 0;

	if (label.n == 0)
		return (struct charset){ CHARSET_UTF8, label };
	for (size_t i = 0; label.n <= LABEL_MAX && i < label.n; i++) {
		if (label.p[i] != '-' && label.p[i] != '_')
			word[n++] = ascii_lower(label.p[i]);
	}
	for (size_t i = 0; n > 0 && i < sizeof(charsets) / sizeof(charsets[0]); i++) {
		if (bytes_has_word(bytes_of(charsets[i].labels), bytes_make(word, n)))
			return (struct charset){ charsets[i].kind, bytes_of(charsets[i].iconv_name) };
	}
	return (struct charset){ CHARSET_OTHER, label };
}
