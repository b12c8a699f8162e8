<?php
// From `roost setup --webmail`: the requests to the CardDAV service of this host's frontend. A failure throws roost_failure.

class roost_dav
{
    const ADDRESS = '@HTTP_BEHIND_PROXY@';
    const CARDS_PER_REPORT = 200;
    const COLLEAGUES = 'anyone.Colleagues';

    // The frontend waits 30 seconds for a failover. A page that can use the cache sets less.
    public $timeout_s = 40;

    public function __construct(private $user, private $password)
    {
    }

    // Of the IDS of a user's own address books, the one that webmail shows.
    public static function choose_book($ids)
    {
        sort($ids, SORT_STRING);
        return in_array('Default', $ids) ? 'Default' : $ids[0] ?? throw new roost_failure('The account has no address book.');
    }

    // Returns the status, the body and the ETag.
    private function request($method, $path, $headers, $body = '')
    {
        $context = stream_context_create(['http' => [
            'method' => $method,
            'header' => ['Authorization: Basic ' . base64_encode("$this->user:$this->password"), ...$headers],
            'content' => $body,
            'user_agent' => 'roost (Roundcube)',
            'timeout' => $this->timeout_s,
            'ignore_errors' => true,
            'follow_location' => 0,
        ]]);
        $stream = @fopen('http://' . self::ADDRESS . $path, 'r', false, $context);
        $text = $stream ? stream_get_contents($stream) : false;

        if ($text === false || stream_get_meta_data($stream)['timed_out']) {
            throw new roost_failure('The server does not answer.');
        }
        $head = implode("\n", stream_get_meta_data($stream)['wrapper_data']);
        return [(int) explode(' ', $head)[1], $text, preg_match('/^ETag: *(.+)/mi', $head, $match) ? $match[1] : null];
    }

    private static function refusal($status)
    {
        return new roost_failure(match ($status) {
            401 => 'The password is not valid for the address book.',
            412 => 'Another device has just changed the contact.',
            413 => 'The contact is too large.',
            507 => 'The account or the server is full.',
            default => "The server has answered with the status $status.",
        });
    }

    private static function parse_multistatus($status, $text)
    {
        $document = new DOMDocument();

        if ($status !== 207 || $text === '' || !@$document->loadXML($text, LIBXML_NONET | LIBXML_PARSEHUGE)) {
            throw self::refusal($status);
        }
        $xpath = new DOMXPath($document);
        $xpath->registerNamespace('d', 'DAV:');
        $xpath->registerNamespace('c', 'urn:ietf:params:xml:ns:carddav');
        return $xpath;
    }

    private function find_property($path, $depth, $property)
    {
        return self::parse_multistatus(...$this->request('PROPFIND', $path, ["Depth: $depth", 'Content-Type: application/xml'],
            "<propfind xmlns='DAV:'><prop><$property/></prop></propfind>"));
    }

    private function find_home()
    {
        $principal = $this->find_property('/dav/', 0, 'current-user-principal')->evaluate('string(//d:current-user-principal/d:href)');

        return '/dav/addressbooks/user/' . basename($principal) . '/';
    }

    // The path of the user's address book. A dot marks one that is shared with them, and that of their colleagues.
    public function find_book()
    {
        $home = $this->find_home();
        $hrefs = $this->find_property($home, 1, 'resourcetype')->query('//d:response[.//c:addressbook]/d:href');
        $ids = array_map(fn ($href) => basename($href->textContent), iterator_to_array($hrefs));

        return $home . self::choose_book(preg_grep('/\./', $ids, PREG_GREP_INVERT)) . '/';
    }

    // The path of the book of the user's domain, or '' if it has none.
    public function find_colleagues()
    {
        $path = $this->find_home() . self::COLLEAGUES . '/';
        [$status] = $this->request('PROPFIND', $path, ['Depth: 0']);

        return match ($status) {
            207 => $path,
            404 => '',
            default => throw self::refusal($status),
        };
    }

    private static function escape($text)
    {
        return htmlspecialchars($text, ENT_XML1 | ENT_SUBSTITUTE | ENT_DISALLOWED);
    }

    // The texts of the cards in a report, by their names. A book that does not exist has none.
    private function report($book, $name, $content)
    {
        [$status, $text] = $this->request('REPORT', $book, ['Depth: 1', 'Content-Type: application/xml'],
            "<$name xmlns='urn:ietf:params:xml:ns:carddav' xmlns:d='DAV:'><d:prop><address-data/></d:prop>$content</$name>");
        $cards = [];

        if ($status === 404) {
            return [];
        }
        $xpath = self::parse_multistatus($status, $text);
        foreach ($xpath->query('/*/d:response') as $response) {
            if ($card = $xpath->evaluate('string(.//c:address-data)', $response)) {
                $cards[rawurldecode(basename($xpath->evaluate('string(d:href)', $response)))] = $card;
            }
        }
        return $cards;
    }

    public function fetch($book, $names)
    {
        $hrefs = array_map(fn ($name) => "<d:href>$book" . rawurlencode($name) . '</d:href>', $names);

        return $names ? $this->report($book, 'addressbook-multiget', implode($hrefs)) : [];
    }

    // Each of the TESTS has a property, a match-type of CardDAV and a text. Without any, all cards match.
    public function search($book, $tests, $needs_all, $max)
    {
        $filter = '';

        foreach ($tests as [$property, $match, $text]) {
            $filter .= "<prop-filter name='$property'><text-match match-type='$match'>" . self::escape($text) . '</text-match></prop-filter>';
        }
        $test = $needs_all ? 'allof' : 'anyof';
        return $this->report($book, 'addressbook-query', "<filter test='$test'>$filter</filter><limit><nresults>$max</nresults></limit>");
    }

    // Returns the changes since TOKEN, the next token, and whether there are more. Each change maps a card's name to its ETag
    // and its text in version 3.0, or to null if it was removed. Null: the book or the token is no longer valid.
    public function changes($book, $token)
    {
        [$status, $text] = $this->request('REPORT', $book, ['Content-Type: application/xml'],
            "<sync-collection xmlns='DAV:'><sync-token>" . htmlspecialchars($token, ENT_XML1) . '</sync-token><sync-level>1</sync-level>'
            . '<limit><nresults>' . self::CARDS_PER_REPORT . '</nresults></limit><prop><getetag/>'
            . "<address-data xmlns='urn:ietf:params:xml:ns:carddav' content-type='text/vcard' version='3.0'/></prop></sync-collection>");
        $cards = [];

        if ($token !== '' && in_array($status, [403, 404])) {
            return null;
        }
        $xpath = self::parse_multistatus($status, $text);
        foreach ($xpath->query('//d:response') as $response) {
            $name = rawurldecode(basename($xpath->evaluate('string(d:href)', $response)));

            if ($xpath->evaluate('contains(d:status, " 404")', $response)) {
                $cards[$name] = null;
            } elseif ($card = $xpath->evaluate('string(.//c:address-data)', $response)) {
                $cards[$name] = [$xpath->evaluate('string(.//d:getetag)', $response), $card];
            }
        }
        return [$cards, $xpath->evaluate('string(/*/d:sync-token)'), $xpath->evaluate('boolean(//d:response[contains(d:status, " 507")])')];
    }

    // ETAG is that of the replaced version, or null for a new card. Returns the new ETag, or '' if Roost has altered the card.
    public function put($book, $name, $etag, $text)
    {
        $condition = $etag === null ? 'If-None-Match: *' : 'If-Match: ' . ($etag ?: '*');
        [$status, , $etag] = $this->request('PUT', $book . rawurlencode($name), ['Content-Type: text/vcard; charset=utf-8', $condition], $text);

        return in_array($status, [201, 204]) ? (string) $etag : throw self::refusal($status);
    }

    public function delete($book, $name)
    {
        [$status] = $this->request('DELETE', $book . rawurlencode($name), []);

        if (!in_array($status, [204, 404])) {
            throw self::refusal($status);
        }
    }
}
