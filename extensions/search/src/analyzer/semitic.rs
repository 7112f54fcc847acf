//! Light stemming of folded Arabic and Hebrew. Without a dictionary an affix cannot be told from the word's own letters, so a
//! message is indexed under each reading, and a query uses only the likely ones. A change here needs a new `VERSION`.

/// The fewest letters that remain of a word. After an article, one less is enough.
const MIN_LETTERS: usize = 3;

/// The affixes of one language.
pub(super) struct Affixes {
    /// Conjunctions, prepositions and the article. A word has at most one of each list, in this order.
    prefixes: &'static [&'static [&'static str]],
    articles: &'static [&'static str],
    /// Endings of number and gender.
    endings: &'static [&'static str],
    /// Other endings, such as those before a pronoun.
    bound_endings: &'static [&'static str],
    pronouns: &'static [&'static str],
}

const ARABIC: Affixes = Affixes {
    prefixes: &[&["و", "ف"], &["ب", "ك", "ل", "ال", "بال", "كال", "لل"]],
    articles: &["ال", "لل"],
    endings: &["ات", "ون", "ين", "ان", "ه"],
    bound_endings: &["ت", "ا", "وا", "تان", "تين"],
    pronouns: &["ه", "ها", "هم", "هما", "هن", "ك", "كم", "نا", "ي"],
};

const HEBREW: Affixes = Affixes {
    prefixes: &[&["ו"], &["ש", "כש"], &["ב", "כ", "ל", "מ", "ה", "מה"]],
    articles: &["ה"],
    endings: &["ים", "ות", "ה", "ת"],
    bound_endings: &["י", "ותי", "יים"],
    pronouns: &["ו", "ה", "י", "ך", "נו", "כם", "הם", "הן", "ם"],
};

fn is_long(word: &str) -> bool {
    word.chars().count() >= MIN_LETTERS
}

/// Adds each word without each of the suffixes.
fn strip_suffixes(words: &mut Vec<&str>, suffixes: &[&str]) {
    for word in words.clone() {
        words.extend(suffixes.iter().filter_map(|&suffix| word.strip_suffix(suffix)).filter(|rest| is_long(rest)));
    }
}

/// Five Hebrew letters have another shape at the end of a word. Unicode has it just before the usual one.
fn without_final_shapes(word: &str) -> String {
    word.chars().map(|c| if "ךםןףץ".contains(c) { char::from_u32(u32::from(c) + 1).unwrap_or(c) } else { c }).collect()
}

impl Affixes {
    /// Those of the word's script.
    pub(super) fn of(word: &str) -> Option<&'static Self> {
        match word.chars().next()? {
            '\u{5d0}'..='\u{5ea}' => Some(&HEBREW),
            '\u{620}'..='\u{6ff}' => Some(&ARABIC),
            _ => None,
        }
    }

    fn follows_article(&self, word: &str, rest: &str) -> bool {
        self.articles.iter().any(|&article| word[..word.len() - rest.len()].ends_with(article))
    }

    /// The word of a message, and then what remains after each possible run of prefixes.
    pub(super) fn readings<'a>(&self, word: &'a str) -> Vec<&'a str> {
        let mut readings = vec![word];
        let is_word = |rest: &&str| rest.chars().count() + usize::from(self.follows_article(word, rest)) >= MIN_LETTERS;
        for prefixes in self.prefixes {
            for reading in readings.clone() {
                readings.extend(prefixes.iter().filter_map(|&prefix| reading.strip_prefix(prefix)).filter(is_word));
            }
        }
        readings
    }

    /// The word of a query without its article, and without the prefixes before that.
    pub(super) fn without_article<'a>(&self, word: &'a str) -> Option<&'a str> {
        self.readings(word).into_iter().find(|rest| is_long(rest) && self.follows_article(word, rest))
    }

    pub(super) fn message_stems(&self, word: &str) -> Vec<String> {
        let mut stems = self.readings(word);
        strip_suffixes(&mut stems, self.pronouns);
        strip_suffixes(&mut stems, &[self.endings, self.bound_endings].concat());
        stems.into_iter().map(without_final_shapes).collect()
    }

    pub(super) fn query_stems(&self, word: &str) -> Vec<String> {
        let mut stems = vec![word];
        stems.extend(self.without_article(word));
        strip_suffixes(&mut stems, self.endings);
        stems.into_iter().map(without_final_shapes).collect()
    }
}
