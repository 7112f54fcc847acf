//! The fuzz target of imports: all that an import does before it calls the cluster.

use std::{io, path::Path};

use stentor_proto::ids::AppId;

use super::{
    args::ImportArgs,
    completeness,
    convert::UserMap,
    input,
    line::Given,
    plausibility::Plausibility,
    source::{Lines, Mark},
    survey::{given, survey},
    warnings::Warnings,
};

/// Converts and validates a file or a folder, and returns the number of conversations that can be imported.
pub fn import(path: &Path) -> io::Result<usize> {
    let (app, mut count) = (AppId::new("app").map_err(io::Error::other)?, 0);
    let inputs = input::find(path, &mut Warnings::default()).unwrap_or_default();
    let opened = inputs.iter().flat_map(|input| input::open(input, &ImportArgs::default(), &UserMap::default()));
    for file in opened.flat_map(|opened| opened.files) {
        let mut checks = Plausibility::new(completeness::check(&file)?.is_export);
        let mut lines = Lines::new(&file, Mark::default());
        while let Some(line) = lines.next()? {
            let Ok(Given::Conversation(about)) = given(&line) else { continue };
            let valid;
            (lines, valid) = survey(&file, lines, &app, (&line, about), &mut checks, |_, _| {})?;
            if let Some(valid) = valid {
                let mut parts = valid.parts()?;
                while parts.next()?.is_some() {}
                count += 1;
            }
        }
    }
    Ok(count)
}
