//! Built-in opt-out and opt-in phrases, which apply under every playbook.
//!
//! `Stop. Danke`, `please stop texting me` and `STOPALL` opt out; `don't stop`, `stop by your shop?` and `cancel my order` do not. One
//! sentence must consist of a stop word with only courtesy and filler words, or of STOP and a name. Ambiguous words (`cancel`, `end`) must
//! stand alone. A likely opt-out counts, since consent can be given again. Auto-replies are ignored, and nothing here accepts an offer.

use std::collections::HashSet;
use std::sync::LazyLock;

/// Words that almost always mean an opt-out.
const STOP: &str = "stop stopall stopp stoppen stopt stpo sotp sopt unsubscribe unsubscribing optout abmelden abmeldung abbestellen \
    austragen arret arreter arretez arretes desabonner desabonnement desabonnez desinscrire desinscription baja parar cancelame \
    disiscrivimi disiscrivetemi disiscrizione cancellami cancellatemi basta descadastrar descadastre afmelden afmelding uitschrijven \
    rezygnuje wypisz wypisac wypiszcie dur durdur ret стоп отписаться отпишите отписка відписатися відпишіть відписка توقف ايقاف إيقاف \
    avregistrera afmeld avmeld lopeta odhlasit odhlaste leiratkozas leiratkozom dezabonare dezabonati odjava odjavi στοπ";

/// Words that mean an opt-out only on their own.
const STOP_ALONE: &str = "cancel end quit revoke remove ende aufhoren schluss fin salir cancelar annuler annulla sair sluta avsluta \
    koniec iptal отмена скасувати إلغاء الغاء";

/// Those of [`STOP_ALONE`] that name no action on a product, so that no question may list them.
const NEVER_AN_ANSWER: [&str; 2] = ["revoke", "remove"];

/// Multi-word opt-out phrases.
const STOP_PHRASES: &str = "opt out|opt me out|remove me|take me off|delete me|leave me alone|no more messages|no more texts|no more sms|\
    no more emails|no more calls|no more ads|cancel messages|cancel texts|cancel sms|cancel newsletter|do not text me|dont text me|do not message me|dont message me|do not contact me|\
    dont contact me|do not call me|dont call me|keine werbung|keine sms|keine nachrichten|keine anrufe|lass mich in ruhe|\
    lasst mich in ruhe|lassen sie mich in ruhe|plus de pub|plus de sms|plus de messages|no mas mensajes|no mas sms|no mas publicidad|\
    niente piu messaggi|niente piu sms|geen reclame|geen sms|geen berichten|nie chce reklam|nie chce sms|mesaj istemiyorum|\
    sms istemiyorum";

/// Courtesy words, which are ignored.
const POLITE: &str = "please pls plz thanks thank you thx now immediately hi hello hey dear bitte danke vielen dank sofort jetzt hallo merci \
    svp maintenant bonjour por favor gracias ahora hola per favore grazie adesso ciao obrigado obrigada agora ola alstublieft aub \
    bedankt nu prosze dziekuje teraz dzien dobry lutfen tesekkurler simdi tack na kiitos prosim dekuji koszonom multumesc пожалуйста \
    спасибо будь ласка дякую من فضلك شكرا";

/// Words allowed next to an unambiguous stop word. None is a negation.
const FILLER: &str = "yes ok okay ja si oui i im want wanna would like to need wish can could how do me my us your you it this these that \
    those all everything any more and from of off the a list lists mailing newsletter newsletters message messages msg msgs text texts \
    texting txt sms mms email emails mail mails call calls calling send sending sent contacting messaging marketing advertising \
    advertisement advertisements ad ads promotion promotions promo promos promotional offer offers spam spamming bothering whatsapp push \
    notification notifications forever ich mich mir will mochte moechte wurde gerne vom von dem den der die das diese dieser dieses diesen \
    nachricht nachrichten werbung werbesms verteiler anrufe mit alle alles weitere weiteren mehr zu und je veux voudrais souhaite de la \
    le les des vos votre tous tout toute pub publicite liste quiero deseo darme darse mis las los lista sus todos todo mensajes mensaje \
    publicidad correos llamadas y voglio vorrei mi dalla dal di messaggi messaggio pubblicita e tutti tutto quero desejo da mensagens \
    publicidade ik wil mij van lijst alle berichten reclame chce z listy wszystkie wiadomosci reklam mnie меня мене от від рассылки \
    розсилки смс хочу";

/// Stop words, besides `stop` and the playbook's, that may be followed by a name: `STOP SHOP`.
const STOP_BEFORE_NAME: &str = "stopall unsubscribe optout abmelden arret стоп στοπ";

/// Words after STOP that are not a name: they indicate a visit, a negation, or a service that the customer wants to end.
const NOT_A_NAME: &str =
    "by at in over not nicht roaming contract vertrag order payment payments line sim plan";

/// The longest name of a brand, a list or the customer, in words.
const NAME_WORDS_MAX: usize = 2;

/// Opt-in keywords.
const START: &str = "start unstop";

/// Phrases that identify auto-replies.
const AUTO_REPLY_PHRASES: &str = "out of office|out of the office|automatic reply|automated reply|auto reply|autoreply|automatische antwort|abwesenheit|\
    abwesenheitsnotiz|nicht im buro|nicht im buero|absence du bureau|absent du bureau|reponse automatique|fuera de la oficina|\
    respuesta automatica|fuori ufficio|risposta automatica|fora do escritorio|resposta automatica|afwezig|automatisch antwoord|\
    autoodpowiedz|poza biurem|ofis disindayim|автоответ|автовідповідь";

/// The longest phrase, in words.
const PHRASE_WORDS_MAX: usize = 5;

struct Lexicon {
    stop: HashSet<&'static str>,
    stop_alone: HashSet<&'static str>,
    polite: HashSet<&'static str>,
    filler: HashSet<&'static str>,
}

static LEXICON: LazyLock<Lexicon> = LazyLock::new(|| Lexicon {
    stop: STOP.split_whitespace().chain(STOP_PHRASES.split('|')).collect(),
    stop_alone: STOP_ALONE.split_whitespace().collect(),
    polite: POLITE.split_whitespace().collect(),
    filler: FILLER.split_whitespace().collect(),
});

/// Whether a text is an opt-out. `is_declared` recognises the playbook's own stop keywords.
pub fn is_opt_out(text: &str, is_declared: impl Fn(&str) -> bool) -> bool {
    let sentences = sentences(text);
    if is_auto_reply(text) {
        return false;
    }
    let is_stop_phrase = |phrase: &str| is_stop(phrase) || is_declared(phrase) && !is_stop_alone(phrase);
    let is_polite = |word: &String| LEXICON.polite.contains(word.as_str());
    let mut others = sentences.iter().flatten().filter(|word| !is_polite(word)).peekable();
    let stands_alone = others.peek().is_some() && others.all(|word| is_stop_alone(word));
    stands_alone
        || sentences
            .iter()
            .any(|words| is_stop_sentence(words, &is_stop_phrase) || is_stop_with_name(words, &is_declared))
}

/// The word of an opt-out that a question may also ask for: `cancel` for `Cancel, please`.
pub fn ambiguous_opt_out(text: &str) -> Option<String> {
    let mut words: Vec<String> = sentences(text).into_iter().flatten().collect();
    words.retain(|word| !LEXICON.polite.contains(word.as_str()));
    words.dedup();

    let [word] = <[String; 1]>::try_from(words).ok()?;
    (is_stop_alone(&word) && !NEVER_AN_ANSWER.contains(&word.as_str())).then_some(word)
}

/// Whether a text is an opt-in keyword, with nothing but courtesy words around it.
pub fn is_opt_in(text: &str) -> bool {
    let words: Vec<String> = sentences(text).into_iter().flatten().collect();
    let is_start = |word: &String| START.split(' ').any(|start| start == word);
    let is_polite = |word: &String| LEXICON.polite.contains(word.as_str());
    words.iter().any(is_start) && words.iter().all(|word| is_start(word) || is_polite(word))
}

/// Whether the text is an out-of-office reply.
pub fn is_auto_reply(text: &str) -> bool {
    let words: Vec<String> = sentences(text).into_iter().flatten().collect();
    let text = format!(" {} ", words.join(" "));
    AUTO_REPLY_PHRASES.split('|').any(|phrase| text.contains(&format!(" {phrase} ")))
}

/// Whether a sentence has a stop phrase, and otherwise only courtesy words, filler and numbers.
fn is_stop_sentence(words: &[String], is_stop_phrase: &impl Fn(&str) -> bool) -> bool {
    let mut at = 0;
    let mut has_stop = false;
    while at < words.len() {
        let longest = PHRASE_WORDS_MAX.min(words.len() - at);
        let phrase = (1..=longest).rev().find(|length| is_stop_phrase(&words[at..at + length].join(" ")));
        let is_filler =
            LEXICON.polite.contains(words[at].as_str()) || LEXICON.filler.contains(words[at].as_str());
        let is_number = words[at].chars().all(|digit| digit.is_ascii_digit());
        match phrase {
            Some(length) => (at, has_stop) = (at + length, true),
            None if is_filler || is_number => at += 1,
            None => return false,
        }
    }
    has_stop
}

/// Whether a sentence is STOP followed by a sender, a keyword or a signature.
fn is_stop_with_name(words: &[String], is_declared: &impl Fn(&str) -> bool) -> bool {
    let mut words = words.iter().map(String::as_str).filter(|word| !LEXICON.polite.contains(*word));
    let list_contains = |list: &str, word: &str| list.split(' ').any(|entry| entry == word);
    let begins_with_stop = words.next().is_some_and(|word| {
        is_elongated_stop(word)
            || list_contains(STOP_BEFORE_NAME, word)
            || is_declared(word) && !is_stop_alone(word)
    });
    let name: Vec<&str> = words.filter(|word| !LEXICON.filler.contains(*word)).collect();
    begins_with_stop
        && name.len() <= NAME_WORDS_MAX
        && !name.iter().any(|word| list_contains(NOT_A_NAME, word))
}

fn is_stop(phrase: &str) -> bool {
    LEXICON.stop.contains(phrase)
        || phrase.starts_with("unsub")
        || phrase.starts_with("unsus")
        || is_elongated_stop(phrase)
}

fn is_stop_alone(word: &str) -> bool {
    LEXICON.stop_alone.contains(word)
}

/// Matches `stop` with repeated letters, such as `stoppp` or `stooop`.
fn is_elongated_stop(word: &str) -> bool {
    let mut chars: Vec<char> = word.chars().collect();
    chars.dedup();
    chars == ['s', 't', 'o', 'p']
}

/// The normalised words of each sentence, skipping lines quoted from an earlier message.
fn sentences(text: &str) -> Vec<Vec<String>> {
    let unquoted = text.lines().filter(|line| !line.trim_start().starts_with('>'));
    let is_separator = |ch: char| {
        matches!(ch, '.' | '!' | '?' | ',' | ';' | ':' | '/' | '(' | ')' | '…' | '–' | '—' | '。' | '،' | '؟')
    };
    let parts = unquoted.flat_map(|line| line.split(is_separator)).flat_map(|part| part.split(" - "));
    let words = |part: &str| -> Vec<String> {
        let folded = super::normalize_keyword(part);
        folded
            .split(' ')
            .map(|word| word.replace(['-', '\'', '’'], ""))
            .filter(|word| !word.is_empty())
            .collect()
    };
    parts.map(words).filter(|words| !words.is_empty()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn opts_out(text: &str) -> bool {
        is_opt_out(text, |_| false)
    }

    #[test]
    fn common_opt_out_phrases_are_recognised() {
        for text in [
            "STOP",
            "stop.",
            "Stop. Danke",
            "Stopp!!!",
            "please stop",
            "Please stop texting me",
            "STOPALL",
            "STOP ALL",
            "stop 12345",
            "STOP SHOP",
            "please stop Telco Deals",
            "Стоп Магазин",
            "Stop - Ann",
            "Ann Miller – unsubscribe",
            "Stop - I have asked you twice before",
            "CANCEL",
            "Cancel, please",
            "END",
            "quit",
            "UNSUBSCRIBE",
            "unsubcribe",
            "Unsubscribed",
            "OPTOUT",
            "opt-out",
            "Opt out please",
            "Abmelden bitte",
            "Bitte abmelden",
            "Ich möchte mich vom Newsletter abmelden",
            "Keine Werbung mehr!",
            "Keine SMS mehr bitte",
            "No thanks. STOP",
            "I am not interested, stop",
            "Yes stop",
            "ok stop please",
            "stop sending me these messages",
            "How do I stop these texts?",
            "remove me from your list",
            "Don't text me",
            "no more texts please",
            "leave me alone",
            "Stoooop",
            "Arrêtez SVP",
            "je veux me désabonner",
            "Baja por favor",
            "darme de baja",
            "Basta messaggi",
            "rezygnuję",
            "Lütfen durdur",
            "iptal",
            "СТОП",
            "отпишите меня от рассылки",
            "توقف من فضلك",
            "STOP/ABMELDEN",
            "Stop\n\nBest regards\nThe Millers\nSent from my phone",
        ] {
            assert!(opts_out(text), "{text:?}");
        }
    }

    #[test]
    fn incidental_stop_words_are_not_opt_outs() {
        for text in [
            "",
            "?!",
            "don't stop",
            "Do not stop!",
            "Please don’t stop",
            "never stop",
            "Bitte nicht stoppen",
            "stop by your shop?",
            "Can I stop by at your shop",
            "please stop by",
            "non-stop",
            "cancel my order",
            "Cancel my contract please",
            "stop my contract",
            "When does it end?",
            "the end of the month",
            "I quit smoking",
            "Stop roaming",
            "alta",
            "anmelden",
            "subscribe",
            "shop",
            "step",
            "yes",
            "ja",
            "Ja gerne",
            "no thanks",
            "Keine Abmeldung",
            "the bus stop",
            "Wo ist die Haltestelle?",
            "baja el precio",
            "Automatic reply: I am out of office until Monday. To stop these notes, write stop.",
            "Ich bin nicht im Büro. Stop.",
            "Yes please\n> Reply to this. STOP\n> Thanks",
        ] {
            assert!(!opts_out(text), "{text:?}");
        }
    }

    #[test]
    fn opt_in_keyword_must_stand_alone() {
        for (text, expected) in [
            ("START", true),
            ("Start, please", true),
            ("unstop", true),
            ("start stop", false),
            ("When does it start?", false),
            ("don't start", false),
            ("yes", false),
            ("", false),
        ] {
            assert_eq!(is_opt_in(text), expected, "{text:?}");
        }
    }
}
