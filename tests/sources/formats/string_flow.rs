//! Finds the string literals that reach a parameter or field, such as the key of a record.
//!
//! This is a data-flow analysis over locals, constants, `format!`, calls and struct literals. It follows a method or field only if the
//! receiver's type is written in the same function.

use super::shapes::type_arguments;
use super::workspace::{Scope, Scoped, Workspace, is_released};
use quote::ToTokens;
use std::collections::{BTreeMap, BTreeSet};
use syn::punctuated::Punctuated;
use syn::visit::{self, Visit};
use syn::{Block, Expr, FnArg, Lit, Pat, ReturnType, Stmt, Token, Type};

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Node {
    Literal(String),
    /// A constant, or a function's result.
    Item(String),
    /// Of a function, by position after `self`. A method of an unknown receiver has its bare name.
    Parameter(String, usize),
    /// Of a type, by name.
    Field(String, String),
}

/// A call of an associated function of a generic type, such as `Document::<T>::new`.
pub struct GenericCall {
    pub owner: String,
    pub type_argument: Scoped<Type>,
    pub arguments: Vec<Node>,
}

#[derive(Default)]
pub struct StringFlow {
    sources: BTreeMap<Node, Vec<Node>>,
    pub generic_calls: Vec<GenericCall>,
    closure_count: usize,
}

impl StringFlow {
    pub fn analyse(workspace: &Workspace) -> StringFlow {
        let mut flow = StringFlow::default();
        for (path, Scoped { scope, item: (_, value) }) in &workspace.constants {
            let mut body = Body {
                workspace,
                scope,
                flow: &mut flow,
                output: &ReturnType::Default,
                locals: Vec::new(),
                returned: Vec::new(),
            };
            let value = body.evaluate(value);
            flow.connect(Node::Item(path.clone()), value.sources);
        }
        for (path, Scoped { scope, item: (signature, block) }) in &workspace.functions {
            let receiver = ("self".to_owned(), Value { sources: Vec::new(), ty: scope.self_type.clone() });
            let mut body = Body {
                workspace,
                scope,
                flow: &mut flow,
                output: &signature.output,
                locals: vec![receiver],
                returned: Vec::new(),
            };
            let parameters = signature.inputs.iter().filter_map(|input| match input {
                FnArg::Typed(parameter) => Some(Pat::Type(parameter.clone())),
                FnArg::Receiver(_) => None,
            });
            body.bind_parameters(path, parameters);
            let mut result = body.block(block).sources;
            result.append(&mut body.returned);
            // Each call adds its own arguments instead, so that callers stay apart.
            result.retain(|node| !matches!(node, Node::Parameter(..)));
            flow.connect(Node::Item(path.clone()), result);
        }
        flow
    }

    /// The literals that reach any of these nodes.
    pub fn literals(&self, nodes: &[Node]) -> Vec<String> {
        let mut pending = Vec::from_iter(nodes);
        let mut visited = BTreeSet::new();
        let mut literals = Vec::new();
        while let Some(node) = pending.pop() {
            match node {
                _ if !visited.insert(node) => {}
                Node::Literal(text) => literals.push(text.clone()),
                _ => pending.extend(self.sources.get(node).into_iter().flatten()),
            }
        }
        literals
    }

    fn connect(&mut self, target: Node, sources: Vec<Node>) {
        self.sources.entry(target).or_default().extend(sources);
    }
}

#[derive(Clone, Default)]
struct Value {
    sources: Vec<Node>,
    /// The path of its type, or the number of a closure.
    ty: Option<String>,
}

impl From<Vec<Node>> for Value {
    fn from(sources: Vec<Node>) -> Value {
        Value { sources, ty: None }
    }
}

/// The analysis of one function or constant.
struct Body<'a> {
    workspace: &'a Workspace,
    scope: &'a Scope,
    flow: &'a mut StringFlow,
    output: &'a ReturnType,
    /// The innermost come last.
    locals: Vec<(String, Value)>,
    /// The sources of early returns.
    returned: Vec<Node>,
}

impl Body<'_> {
    fn evaluate(&mut self, expr: &Expr) -> Value {
        match expr {
            Expr::Lit(syn::ExprLit { lit: Lit::Str(text), .. }) => vec![Node::Literal(text.value())].into(),
            Expr::Path(name) => self.variable(&name.path),
            Expr::Reference(syn::ExprReference { expr, .. })
            | Expr::Unary(syn::ExprUnary { expr, .. })
            | Expr::Paren(syn::ExprParen { expr, .. })
            | Expr::Try(syn::ExprTry { expr, .. })
            | Expr::Await(syn::ExprAwait { base: expr, .. }) => self.evaluate(expr),
            Expr::Array(array) => self.evaluate_all(&array.elems).into(),
            Expr::Block(inner) => self.block(&inner.block),
            Expr::Macro(call) => self.macro_call(&call.mac).into(),
            Expr::Call(call) => self.function_call(call),
            Expr::MethodCall(call) => self.method_call(call).into(),
            Expr::Struct(literal) => self.struct_literal(literal),
            Expr::Field(access) => {
                let owner = self.evaluate(&access.base).ty;
                Vec::from_iter(owner.map(|owner| field(owner, &access.member))).into()
            }
            Expr::Let(binding) => {
                self.assign(&binding.pat, &binding.expr);
                Value::default()
            }
            // Not nested: in a chain of conditions, a `let` also binds for the branch.
            Expr::Binary(pair) => self.evaluate_all([&*pair.left, &*pair.right]).into(),
            _ => self.nested(|body| body.control_flow(expr)),
        }
    }

    fn evaluate_all<'e>(&mut self, exprs: impl IntoIterator<Item = &'e Expr>) -> Vec<Node> {
        exprs.into_iter().flat_map(|expr| self.evaluate(expr).sources).collect()
    }

    fn control_flow(&mut self, expr: &Expr) -> Value {
        match expr {
            Expr::If(choice) => {
                let mut sources = self.nested(|body| {
                    body.evaluate(&choice.cond);
                    body.block(&choice.then_branch).sources
                });
                sources.extend(self.evaluate_all(choice.else_branch.iter().map(|(_, branch)| &**branch)));
                sources.into()
            }
            Expr::Match(choice) => {
                let subject = self.evaluate(&choice.expr);
                let arms = choice.arms.iter().filter(|arm| is_released(&arm.attrs)).flat_map(|arm| {
                    self.nested(|body| {
                        body.bind(&arm.pat, &subject);
                        body.evaluate(&arm.body).sources
                    })
                });
                Vec::from_iter(arms).into()
            }
            Expr::Return(early) => {
                let sources = self.evaluate_all(early.expr.as_deref());
                self.returned.extend(sources);
                Value::default()
            }
            Expr::ForLoop(repetition) => {
                self.assign(&repetition.pat, &repetition.expr);
                self.block(&repetition.body)
            }
            Expr::Closure(closure) => {
                self.flow.closure_count += 1;
                let name = self.flow.closure_count.to_string();
                self.bind_parameters(&name, closure.inputs.iter().cloned());
                Value { ty: Some(name), ..self.evaluate(&closure.body) }
            }
            _ => {
                visit::visit_expr(self, expr);
                Value::default()
            }
        }
    }

    fn block(&mut self, block: &Block) -> Value {
        self.nested(|body| {
            let mut result = Value::default();
            for statement in &block.stmts {
                result = Value::default();
                match statement {
                    Stmt::Local(syn::Local { pat, init: Some(init), .. }) => body.assign(pat, &init.expr),
                    Stmt::Expr(expr, None) => result = body.evaluate(expr),
                    Stmt::Expr(expr, _) => body.visit_expr(expr),
                    _ => {}
                }
            }
            result
        })
    }

    fn nested<T>(&mut self, work: impl FnOnce(&mut Self) -> T) -> T {
        let outer_count = self.locals.len();
        let result = work(self);
        self.locals.truncate(outer_count);
        result
    }

    fn variable(&self, name: &syn::Path) -> Value {
        if let Some((_, value)) = self.locals.iter().rfind(|(local, _)| name.is_ident(local)) {
            return value.clone();
        }
        let Some(path) = self.workspace.resolve(self.scope, name) else { return Value::default() };
        let is_text = self.workspace.constants.contains_key(&path) || self.returns_text(&path);
        Value { sources: Vec::from_iter(is_text.then(|| Node::Item(path.clone()))), ty: Some(path) }
    }

    fn assign(&mut self, pattern: &Pat, expr: &Expr) {
        let pairs = match (pattern, expr) {
            (Pat::Tuple(patterns), Expr::Tuple(exprs)) => patterns.elems.iter().zip(&exprs.elems).collect(),
            _ => vec![(pattern, expr)],
        };
        for (pattern, value) in
            Vec::from_iter(pairs.into_iter().map(|(pattern, expr)| (pattern, self.evaluate(expr))))
        {
            self.bind(pattern, &value);
        }
    }

    fn bind_parameters(&mut self, function: &str, patterns: impl Iterator<Item = Pat>) {
        for (index, pattern) in patterns.enumerate() {
            self.bind(&pattern, &vec![Node::Parameter(function.to_owned(), index)].into());
        }
    }

    fn bind(&mut self, pattern: &Pat, value: &Value) {
        match pattern {
            Pat::Ident(name) => self.locals.push((name.ident.to_string(), value.clone())),
            Pat::Type(typed) => {
                let ty = self.workspace.resolve_type(self.scope, &typed.ty);
                self.bind(&typed.pat, &Value { ty, ..value.clone() });
            }
            _ => self.visit_pat(pattern),
        }
    }

    fn function_call(&mut self, call: &syn::ExprCall) -> Value {
        let Value { mut sources, ty: callee } = self.evaluate(&call.func);
        let Some(callee) = callee else { return self.evaluate_all(&call.args).into() };
        let arguments = self.pass_arguments(&callee, &call.args);
        let owner =
            self.workspace.functions.get(&callee).and_then(|function| function.scope.self_type.clone());
        if let Some(owner) = owner.clone()
            && let Some(item) = self.type_argument(call, &owner)
        {
            let type_argument = Scoped { scope: self.scope.clone(), item };
            self.flow.generic_calls.push(GenericCall { owner, type_argument, arguments: arguments.clone() });
        }
        if self.returns_text(&callee) {
            sources.extend(arguments);
        }
        Value { sources, ty: owner }
    }

    /// From the call, or else from the caller's return type.
    fn type_argument(&self, call: &syn::ExprCall, owner: &str) -> Option<Type> {
        let Expr::Path(callee) = &*call.func else { return None };
        let mut candidates = type_arguments(&callee.path);
        if let ReturnType::Type(_, output) = self.output
            && let Type::Path(output) = &**output
            && self.workspace.resolve(self.scope, &output.path).as_deref() == Some(owner)
        {
            candidates.extend(type_arguments(&output.path));
        }
        candidates.first().copied().cloned()
    }

    fn method_call(&mut self, call: &syn::ExprMethodCall) -> Vec<Node> {
        let receiver = self.evaluate(&call.receiver);
        let name = call.method.to_string();
        let path = receiver.ty.map(|owner| format!("{owner}::{name}"));
        let path = path.filter(|path| self.workspace.functions.contains_key(path));
        let arguments = self.pass_arguments(path.as_ref().unwrap_or(&name), &call.args);
        match (path, name.as_str()) {
            (Some(path), _) if self.returns_text(&path) => [vec![Node::Item(path)], arguments].concat(),
            (None, "map" | "map_or" | "map_or_else") => arguments,
            (None, "chain") => [receiver.sources, arguments].concat(),
            (None, "clone" | "into" | "to_owned" | "to_string" | "iter" | "into_iter" | "collect") => {
                receiver.sources
            }
            _ => Vec::new(),
        }
    }

    fn pass_arguments(&mut self, callee: &str, arguments: &Punctuated<Expr, Token![,]>) -> Vec<Node> {
        let mut all = Vec::new();
        for (index, argument) in arguments.iter().enumerate() {
            let sources = self.evaluate(argument).sources;
            all.extend(sources.clone());
            self.flow.connect(Node::Parameter(callee.to_owned(), index), sources);
        }
        all
    }

    fn returns_text(&self, function: &str) -> bool {
        self.workspace.functions.get(function).is_some_and(|Scoped { item: (signature, _), .. }| {
            let mut tokens = signature.output.to_token_stream().into_iter();
            tokens.any(|token| matches!(token.to_string().as_str(), "String" | "str"))
        })
    }

    fn struct_literal(&mut self, literal: &syn::ExprStruct) -> Value {
        let ty = self.workspace.resolve(self.scope, &literal.path);
        for member in &literal.fields {
            let sources = self.evaluate(&member.expr).sources;
            self.flow.connect(field(ty.clone().unwrap_or_default(), &member.member), sources);
        }
        Value { sources: Vec::new(), ty }
    }

    /// A format string counts without the names of its arguments and widths.
    fn macro_call(&mut self, call: &syn::Macro) -> Vec<Node> {
        let arguments =
            call.parse_body_with(Punctuated::<Expr, Token![,]>::parse_terminated).unwrap_or_default();
        let mut sources = self.evaluate_all(&arguments);
        if call.path.is_ident("format")
            && let Some(Node::Literal(template)) = sources.first().cloned()
        {
            let mut parts = Vec::from_iter(template.split('{').map(str::to_owned));
            for part in &mut parts[1..] {
                let (name, rest) = part.split_at(part.find([':', '}']).unwrap_or(0));
                sources.extend(syn::parse_str(name).iter().flat_map(|name| self.variable(name).sources));
                *part =
                    rest.split_once("$}").map_or_else(|| rest.to_owned(), |(_, text)| format!(":$}}{text}"));
            }
            sources[0] = Node::Literal(parts.join("{"));
        }
        sources
    }
}

/// Visits the parts of expressions and patterns that pass on no string.
impl Visit<'_> for Body<'_> {
    fn visit_expr(&mut self, expr: &Expr) {
        self.evaluate(expr);
    }

    fn visit_block(&mut self, block: &Block) {
        self.block(block);
    }

    fn visit_pat_ident(&mut self, name: &syn::PatIdent) {
        self.locals.push((name.ident.to_string(), Value::default()));
    }
}

fn field(owner: String, member: &syn::Member) -> Node {
    Node::Field(owner, member.to_token_stream().to_string())
}
