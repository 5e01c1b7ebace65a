//! Translations of the preferences page.

/// The page's texts in one language.
#[derive(Debug)]
pub struct PageTexts {
    /// The language code, as in `Accept-Language`.
    pub language: &'static str,
    pub title: &'static str,
    /// Introduces the list of channels.
    pub intro: &'static str,
    /// The status of a permitted channel.
    pub yes: &'static str,
    /// The status of a channel that is not permitted.
    pub no: &'static str,
    /// The button that unsubscribes from one channel.
    pub stop: &'static str,
    /// The button that permits one channel.
    pub allow: &'static str,
    /// The button that unsubscribes from everything.
    pub stop_all: &'static str,
    /// The confirmation after a change.
    pub saved: &'static str,
    /// The note that service messages are sent regardless.
    pub service: &'static str,
    /// The only text shown for an erased customer.
    pub unknown: &'static str,
}

macro_rules! translations {
    ($($language:literal: $title:literal, $intro:literal, $yes:literal, $no:literal, $stop:literal, $allow:literal, $all:literal, $saved:literal, $service:literal, $unknown:literal;)+) => {
        /// The first entry is the fallback for unsupported languages.
        static ALL: &[PageTexts] = &[$(PageTexts {
            language: $language, title: $title, intro: $intro, yes: $yes, no: $no, stop: $stop, allow: $allow, stop_all: $all, saved: $saved,
            service: $service, unknown: $unknown,
        }),+];
    };
}

translations! {
    "en": "Unsubscribe from offers and news", "Offers and news may reach you by:", "yes", "no", "Unsubscribe", "Allow", "Unsubscribe from all",
        "Your choice is saved.", "We still write when something about your contract or your bill needs you.",
        "We no longer hold any data for this link, so there is nothing to change.";
    "de": "Von Angeboten und Neuigkeiten abmelden", "Angebote und Neuigkeiten dürfen Sie erreichen per:", "ja", "nein", "Abmelden", "Erlauben",
        "Von allem abmelden", "Ihre Wahl ist gespeichert.",
        "Zu Ihrem Vertrag und Ihrer Rechnung schreiben wir weiterhin, wenn es nötig ist.",
        "Zu diesem Link speichern wir keine Daten mehr. Sie müssen nichts ändern.";
    "fr": "Se désabonner des offres et nouvelles", "Les offres et nouvelles peuvent vous parvenir par :", "oui", "non", "Se désabonner", "Autoriser",
        "Se désabonner de tout", "Votre choix est enregistré.",
        "Nous continuons d’écrire quand votre contrat ou votre facture le demande.",
        "Nous ne conservons plus de données pour ce lien. Il n’y a rien à modifier.";
    "es": "Darse de baja de ofertas y novedades", "Las ofertas y novedades pueden llegarle por:", "sí", "no", "Darse de baja", "Permitir",
        "Darse de baja de todo", "Su elección está guardada.",
        "Seguiremos escribiendo cuando su contrato o su factura lo necesite.",
        "Ya no conservamos datos para este enlace. No hay nada que cambiar.";
    "it": "Annulla l’iscrizione a offerte e novità", "Offerte e novità possono raggiungerla tramite:", "sì", "no", "Annulla l’iscrizione", "Consenti",
        "Annulla tutte le iscrizioni", "La sua scelta è salvata.",
        "Continuiamo a scrivere quando il contratto o la fattura lo richiede.",
        "Non conserviamo più dati per questo link. Non c’è nulla da modificare.";
    "tr": "Teklif ve haber aboneliğinden çıkın", "Teklifler ve haberler size şu yollarla ulaşabilir:", "evet", "hayır", "Abonelikten çık", "İzin ver",
        "Tüm aboneliklerden çık", "Seçiminiz kaydedildi.",
        "Sözleşmeniz veya faturanız gerektirdiğinde yazmaya devam ederiz.",
        "Bu bağlantı için artık veri saklamıyoruz. Değiştirilecek bir şey yok.";
}

impl PageTexts {
    /// The texts of the first supported language. Each item may be a list such as `de-AT,de;q=0.9`.
    pub fn for_languages<'a>(preferred: impl Iterator<Item = &'a str>) -> &'static PageTexts {
        let language_tags = preferred.flat_map(|list| list.split(','));
        let supported = language_tags.filter_map(|tag| {
            let language: String =
                tag.trim().chars().take_while(|ch| ch.is_alphabetic()).collect::<String>().to_lowercase();
            ALL.iter().find(|texts| texts.language == language)
        });
        let mut supported = supported;
        supported.next().unwrap_or(&ALL[0])
    }
}

#[cfg(test)]
mod tests {
    use super::PageTexts;

    #[test]
    fn the_first_supported_language_is_used() {
        let check = |preferred: &[&str], expected: &str| {
            assert_eq!(
                PageTexts::for_languages(preferred.iter().copied()).language,
                expected,
                "{preferred:?}"
            );
        };
        check(&["de"], "de");
        check(&["xx", "fr-CH, fr;q=0.9, en;q=0.8"], "fr");
        check(&["ja"], "en");
        check(&[], "en");
    }
}
