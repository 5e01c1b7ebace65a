//! The words of the page of preferences, by language.

/// Everything that the page says.
#[derive(Debug)]
pub struct Words {
    /// The language, as browsers name it.
    pub language: &'static str,
    /// Above all.
    pub title: &'static str,
    /// Before the channels.
    pub intro: &'static str,
    /// We may write.
    pub yes: &'static str,
    /// We may not.
    pub no: &'static str,
    /// Ends one.
    pub stop: &'static str,
    /// Allows one.
    pub allow: &'static str,
    /// Ends all.
    pub stop_all: &'static str,
    /// After a change.
    pub saved: &'static str,
    /// What goes on whatever is chosen.
    pub service: &'static str,
    /// Instead of all that, for a customer who was erased.
    pub unknown: &'static str,
}

macro_rules! words {
    ($($language:literal: $title:literal, $intro:literal, $yes:literal, $no:literal, $stop:literal, $allow:literal, $all:literal, $saved:literal, $service:literal, $unknown:literal;)+) => {
        /// The first is for everybody whose language is not there.
        static ALL: &[Words] = &[$(Words {
            language: $language, title: $title, intro: $intro, yes: $yes, no: $no, stop: $stop, allow: $allow, stop_all: $all, saved: $saved,
            service: $service, unknown: $unknown,
        }),+];
    };
}

words! {
    "en": "What we may write to you about", "Offers and news may reach you by:", "yes", "no", "Stop", "Allow", "Stop all offers and news",
        "Your choice is saved.", "We still write when something about your contract or your bill needs you.",
        "We no longer hold any data for this link, so there is nothing to change.";
    "de": "Was wir Ihnen schreiben dürfen", "Angebote und Neuigkeiten dürfen Sie erreichen per:", "ja", "nein", "Beenden", "Erlauben",
        "Alle Angebote und Neuigkeiten beenden", "Ihre Wahl ist gespeichert.",
        "Zu Ihrem Vertrag und Ihrer Rechnung schreiben wir weiterhin, wenn es nötig ist.",
        "Zu diesem Link speichern wir keine Daten mehr. Sie müssen nichts ändern.";
    "fr": "Ce que nous pouvons vous écrire", "Les offres et nouvelles peuvent vous parvenir par :", "oui", "non", "Arrêter", "Autoriser",
        "Arrêter toutes les offres et nouvelles", "Votre choix est enregistré.",
        "Nous continuons d’écrire quand votre contrat ou votre facture le demande.",
        "Nous ne conservons plus de données pour ce lien. Il n’y a rien à modifier.";
    "es": "Sobre qué podemos escribirle", "Las ofertas y novedades pueden llegarle por:", "sí", "no", "Detener", "Permitir",
        "Detener todas las ofertas y novedades", "Su elección está guardada.",
        "Seguiremos escribiendo cuando su contrato o su factura lo necesite.",
        "Ya no conservamos datos para este enlace. No hay nada que cambiar.";
    "it": "Di che cosa possiamo scriverle", "Offerte e novità possono raggiungerla tramite:", "sì", "no", "Interrompi", "Consenti",
        "Interrompi tutte le offerte e novità", "La sua scelta è salvata.",
        "Continuiamo a scrivere quando il contratto o la fattura lo richiede.",
        "Non conserviamo più dati per questo link. Non c’è nulla da modificare.";
    "tr": "Size ne yazabiliriz", "Teklifler ve haberler size şu yollarla ulaşabilir:", "evet", "hayır", "Durdur", "İzin ver",
        "Tüm teklif ve haberleri durdur", "Seçiminiz kaydedildi.",
        "Sözleşmeniz veya faturanız gerektirdiğinde yazmaya devam ederiz.",
        "Bu bağlantı için artık veri saklamıyoruz. Değiştirilecek bir şey yok.";
}

impl Words {
    /// Those of the first language that is there: each may be a list such as `de-AT,de;q=0.9`.
    pub fn of<'a>(wanted: impl Iterator<Item = &'a str>) -> &'static Words {
        let one_by_one = wanted.flat_map(|list| list.split(','));
        let found = one_by_one.filter_map(|one| {
            let language: String = one
                .trim()
                .chars()
                .take_while(|letter| letter.is_alphabetic())
                .collect::<String>()
                .to_lowercase();
            ALL.iter().find(|words| words.language == language)
        });
        let mut found = found;
        found.next().unwrap_or(&ALL[0])
    }
}

#[cfg(test)]
mod tests {
    use super::Words;

    #[test]
    fn the_first_language_that_is_there_speaks() {
        let check = |wanted: &[&str], expected: &str| {
            assert_eq!(Words::of(wanted.iter().copied()).language, expected, "{wanted:?}");
        };
        check(&["de"], "de");
        check(&["xx", "fr-CH, fr;q=0.9, en;q=0.8"], "fr");
        check(&["ja"], "en");
        check(&[], "en");
    }
}
